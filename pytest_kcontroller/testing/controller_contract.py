"""The test class that checks a controller against recordings, with one test for each."""

from __future__ import annotations

from collections.abc import Sequence
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

import pytest

from pytest_kcontroller.errors import KControllerError, UsageError
from pytest_kcontroller.testing.attributes import check_attributes

if TYPE_CHECKING:
    from kcontroller_chaos.conformance.recordings import Recording


class ControllerContract:
    """Subclass it with a name that starts with `Test`, to run `kcontroller conform` as pytest items."""

    controller: ClassVar[str | None]
    """A Kafka release, `jars:DIR`, `image:NAME` or `command:CMD`. None is the built-in controller."""
    scenarios: ClassVar[str | PathLike[str] | None] = None
    """A directory of recordings, relative to the current directory. None: the built-in ones, of Kafka 3.9.1."""
    names: ClassVar[Sequence[str]] = ()
    """The recordings to play. The default is all."""

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        from kcontroller_chaos.conformance.recordings import read_recordings

        if "recording" in metafunc.fixturenames:
            source = None if self.scenarios is None else Path(self.scenarios)
            try:
                check_attributes(type(self))
                recordings = read_recordings(source, [str(name) for name in self.names])
            except UsageError as error:
                raise pytest.fail.Exception(f"{type(self).__name__}: {error}", pytrace=False) from None
            metafunc.parametrize("recording", recordings, ids=[recording.name for recording in recordings])

    def test_conforms(self, recording: Recording, tmp_path: Path) -> None:
        """Fails unless the controller does what the recording shows. `pytest -rP` shows the deliberate differences."""
        from kcontroller_chaos.conformance import describe
        from kcontroller_chaos.conformance.checking import Controller, Outcome, check_recording

        if not isinstance(source := getattr(self, "controller", False), str | None):
            pytest.fail(f'{type(self).__name__} needs a text such as `controller = "jars:build/libs"`', pytrace=False)
        try:
            controller = Controller(source=source)
            controller.check_available()
            result = check_recording(recording, controller, tmp_path)
        except KControllerError as error:
            raise pytest.fail.Exception(str(error), pytrace=False) from None
        text = "\n".join([describe.headline(result), *describe.detail_lines(result)])
        if result.outcome is not Outcome.EQUAL:
            pytest.fail(text, pytrace=False)
        print(text, describe.not_compared_line(), sep="\n")

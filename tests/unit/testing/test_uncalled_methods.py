"""A contract notes `check`, and `allows` on a selector, unless something calls them."""

import pytest

from pytest_kcontroller.testing.uncalled_methods import UncalledMethods


def noted(methods):
    return [note.split("`")[1] for note in methods.notes()]


@pytest.mark.parametrize("decorate", [lambda function: function, staticmethod, classmethod])
@pytest.mark.parametrize(("is_selector", "others"), [(True, ["allows"]), (False, [])])
def test_a_call_removes_the_note(decorate, is_selector, others):
    class Base:
        check = decorate(lambda *arguments: arguments[-1])

    class Mine(Base):
        def allows(self):
            return True

    methods = UncalledMethods(Mine, is_selector=is_selector)
    assert noted(methods) == ["check", *others]
    assert Mine().check(7) == 7
    assert noted(methods) == others


def test_an_alias_and_a_value_get_no_note():
    class Mine:
        allows = (1, 2)

        def check(self):
            return True

        kcontroller_check = check

    assert noted(UncalledMethods(Mine, is_selector=True)) == []

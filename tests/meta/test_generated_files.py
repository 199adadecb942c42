"""Generated files are up to date. `make generated` rewrites them."""

import pytest
from generated import FILES, ROOT, Generated, NoSuchPartError, with_part


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_generated_file_is_up_to_date(file: Generated) -> None:
    current = (ROOT / file.path).read_text(encoding="utf-8")
    assert file.applied(current) == current, f"{file.name} is stale: run `make generated`"


PAGE = "a\n<!-- generated: x -->\nold\n<!-- end -->\nz\n"


def test_only_the_marked_part_is_replaced() -> None:
    fresh = with_part(PAGE, "x", "new\n", where="a.md")
    assert fresh == "a\n<!-- generated: x -->\n\nnew\n\n<!-- end -->\nz\n"
    assert with_part(fresh, "x", "new\n", where="a.md") == fresh


@pytest.mark.parametrize("page", ["a\n", PAGE + PAGE])
def test_missing_or_repeated_markers_are_an_error(page: str) -> None:
    with pytest.raises(NoSuchPartError, match=r"a\.md has . places for a generated part, not one"):
        with_part(page, "x", "new", where="a.md")

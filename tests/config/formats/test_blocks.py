"""The syntax with braces and semicolons that DRBD's files use."""

import pytest

from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source


@pytest.mark.parametrize("after", ["}", "\n disk { }"])
def test_a_missing_semicolon_is_refused_with_its_line(after):
    text = f"common {{\n protocol C {after}\n{(DATA / 'single-primary.res').read_text()}"
    with pytest.raises(FencelineError, match=r"r0\.res:2: `protocol C` has no semicolon"):
        adopted("crm.txt", source("r0.res", text))

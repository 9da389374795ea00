"""The reference page of pytest's options is complete, and up to date."""

import re
import subprocess
import sys

import pytest

from tests.sources import ROOT
from tools.reference.pytest_options import page


def test_the_page_is_up_to_date():
    assert (ROOT / "docs/reference/pytest-options.md").read_text() == page(), "run script/docs"


@pytest.mark.integration
def test_the_page_has_what_the_help_of_pytest_has():
    done = subprocess.run([sys.executable, "-m", "pytest", "--help"], cwd=ROOT, capture_output=True, text=True)
    in_help = set(re.findall(r"^  (--fenceline-[\w-]+|fenceline_\w+)", done.stdout, re.M))
    assert in_help == set(re.findall(r"^\| `([\w-]+)", page(), re.M))
    assert {"--fenceline-driver", "fenceline_keep_days"} <= in_help

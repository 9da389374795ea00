"""Tell Fenceline's feature files from those of other test suites.

This runs in every project that has a feature file, so it imports no step definition.
"""

from __future__ import annotations

import difflib
import re
from pathlib import Path

from fenceline.core.text import text_for_search

_SUFFIX = ".feature"
#: What the name of a feature file may end in by accident. A backup's or a template's suffix is not among them.
_STRAY_SUFFIX = re.compile(r"\.(?:fe[a-z]{3,6}\s*(?:\.(?:txt|md))?|gherkin)$", re.IGNORECASE)
#: The step with which each scenario begins, without its keyword and its names.
_FIRST_STEP = 'the topology "" is up and "" is answering'
_CANDIDATE = re.compile(r"^[ \t]*+(?!#)\S++ ((?=.{0,400}?(?:topolog|is answering)).{20,400})$", re.I | re.MULTILINE)
_QUOTED = re.compile("[\"'“”„‘’«][^\"'“”„‘’»]*[\"'“”„‘’»]")
#: This allows a few typing errors. Another suite's `the topology "ring" is up and running` reaches 0.83.
_MIN_SIMILARITY = 0.88


def is_feature_file(path: Path) -> bool:
    """Return whether ``path`` has the suffix of a feature file, in any letter case, and is not hidden."""
    return path.suffix.lower() == _SUFFIX and not path.name.startswith(".")


def is_misnamed_feature(path: Path) -> bool:
    """Return whether ``path`` is a Fenceline feature with a suffix such as Notepad's ``.feature.txt``."""
    has_stray_suffix = _STRAY_SUFFIX.search(path.name) and not is_feature_file(path) and not path.name.startswith(".")
    return bool(has_stray_suffix) and brings_up_topology(path)


def brings_up_topology(path: Path) -> bool:
    """Return whether the file has the step that brings a topology up, even if it is mistyped or badly encoded."""
    steps = (_QUOTED.sub('""', match[1].lower()) for match in _CANDIDATE.finditer(text_for_search(path)))
    matchers = (difflib.SequenceMatcher(None, step.strip().removesuffix(", with"), _FIRST_STEP) for step in steps)
    return any(matcher.real_quick_ratio() >= _MIN_SIMILARITY <= matcher.ratio() for matcher in matchers)

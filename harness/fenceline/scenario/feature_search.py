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
_BEGINNING = re.compile(r"(?:\s*+[#@].*+)*+\s*+Feature:")
#: The step with which each scenario begins, without its keyword and its names.
_FIRST_STEP = 'the topology "" is up and "" is answering'
_CANDIDATE = re.compile(r"^[ \t]*+(?!#)\S++ ((?=.{0,400}?(?:topolog|is answering)).{20,400})$", re.I | re.MULTILINE)
_QUOTED = re.compile("[\"'“”„‘’«][^\"'“”„‘’»]*[\"'“”„‘’»]")
#: This allows a few typing errors. Another suite's `the topology "ring" is up and running` reaches 0.83.
_MIN_SIMILARITY = 0.88


def is_feature_file(path: Path) -> bool:
    """Return whether ``path`` has the suffix of a feature file, in any letter case, and is not hidden."""
    return path.suffix.lower() == _SUFFIX and not path.name.startswith(".")


def is_misnamed_feature(path: Path, is_among_features: bool = False) -> bool:
    """Return whether ``path`` is a Fenceline feature with a suffix such as Notepad's ``.feature.txt``.

    In a folder of features, it may also have no suffix, or only ``.txt``.
    """
    if is_feature_file(path) or path.name.startswith("."):
        return False
    if _STRAY_SUFFIX.search(path.name):
        return brings_up_topology(path)
    is_plain = is_among_features and path.suffix.lower() in ("", ".txt")
    return is_plain and bool(_BEGINNING.match(text_for_search(path))) and brings_up_topology(path)


def has_first_step(path: Path) -> bool:
    """Return whether the file has the step that brings a topology up, even if it is badly encoded."""
    return _FIRST_STEP in _candidates(path)


def brings_up_topology(path: Path) -> bool:
    """Like ``has_first_step``, but the step may also be mistyped."""
    matchers = (difflib.SequenceMatcher(None, step, _FIRST_STEP) for step in _candidates(path))
    return any(matcher.ratio() >= _MIN_SIMILARITY for matcher in matchers)


def _candidates(path: Path) -> set[str]:
    steps = (_QUOTED.sub('""', match[1].lower()) for match in _CANDIDATE.finditer(text_for_search(path)))
    return {step.strip().removesuffix(", with") for step in steps}

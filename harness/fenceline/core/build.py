"""The build that a run belongs to: a CI build, or else one pytest session or one command, with its workers."""

from __future__ import annotations

import os

_SESSION_VARIABLE = "FENCELINE_SESSION"
#: For GitHub, GitLab and Jenkins: the variables that hold a build's unique id and its number.
_CI_VARIABLES = (
    ("GITHUB_RUN_ID", "GITHUB_RUN_NUMBER"),
    ("CI_PIPELINE_ID", "CI_PIPELINE_IID"),
    ("BUILD_TAG", "BUILD_NUMBER"),
)


def begin_session() -> None:
    """Begin a new build, unless this is a CI job. Child processes inherit it."""
    os.environ[_SESSION_VARIABLE] = os.urandom(8).hex()


def build_facts() -> dict[str, str]:
    """Return the keys of run.json for this process: the id ``build``, and ``build_number``, which only CI has."""
    for identity, number in _CI_VARIABLES:
        if os.environ.get(identity):
            return {"build": os.environ[identity], "build_number": os.environ.get(number, "")}
    return {"build": os.environ.get(_SESSION_VARIABLE, ""), "build_number": ""}

"""The judge turns an event log into a verdict and figures.

``timeline`` builds facts and intervals from the log, ``invariants`` checks them, and ``exemptions`` holds the reasons
why an invariant may not be required. ``verdict`` combines the results. Everything is a pure function, except for
``load_run`` and ``judge_folder``, which read a run folder.
"""

from fenceline.judge.declarations import check
from fenceline.judge.registry import INVARIANTS, all_invariants
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import all_incidents
from fenceline.judge.verdict import judge, judge_folder, judgement_to_json, load_run

__all__ = [
    "INVARIANTS",
    "History",
    "all_incidents",
    "all_invariants",
    "check",
    "judge",
    "judge_folder",
    "judgement_to_json",
    "load_run",
]

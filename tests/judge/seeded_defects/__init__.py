"""Clear violations that are seeded into the logs of passing runs. The judge must find each of them.

``python -m tests.judge.seeded_defects RUNS...`` does this with saved runs.
"""

from tests.judge.seeded_defects import liveness, safety
from tests.judge.seeded_defects.harmless import HARMLESS
from tests.judge.seeded_defects.log_span import DEFECTS, Defect, LogSpan, stretched, thinned

__all__ = ["HARMLESS", "DEFECTS", "Defect", "LogSpan", "liveness", "safety", "stretched", "thinned"]

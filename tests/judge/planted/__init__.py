"""Clear violations that are seeded into the logs of passing runs. The judge must find each of them.

``python -m tests.judge.planted RUNS...`` does this with saved runs.
"""

from tests.judge.planted import liveness, safety
from tests.judge.planted.harmless import HARMLESS
from tests.judge.planted.scenes import PLANTS, Plant, Scene, stretched, thinned

__all__ = ["HARMLESS", "PLANTS", "Plant", "Scene", "liveness", "safety", "stretched", "thinned"]

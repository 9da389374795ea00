"""The regression corpus: real event logs and configurations, each with the result that Fenceline gave for it.

``script/corpus --help`` lists the commands. CONTRIBUTING.md says when to use which.
"""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DATA = Path(__file__).with_name("data")

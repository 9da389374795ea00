"""Sample configurations modelled on published ones, and helpers that adopt them."""

from pathlib import Path

from fenceline.config.adopt.adoption_page import HEADINGS
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.model.topology import Topology

DATA = Path(__file__).parent / "data"


def source(name: str, text: str | None = None) -> Source:
    """Return the test data file ``name``, or a file of that name with the given ``text``."""
    return Source(name, (DATA / name).read_text() if text is None else text)


def adopted(*sources: str | Source) -> tuple[Topology, list[str]]:
    """Adopt these files together. Return the topology, and "file:line: text" for all that does not run as supplied."""
    project = make_project(classify_sources([source(item) if isinstance(item, str) else item for item in sources]))
    changes = (entry for kind in HEADINGS if kind != "kept" for entry in project.dispositions.all(kind))
    return project.topology, [f"{location}: {text}" for location, text in changes]


def line_of(name: str, text: str) -> str:
    """Return ``name:line`` for the first line that contains ``word``."""
    lines = (DATA / name).read_text().splitlines()
    return f"{name}:{next(number for number, line in enumerate(lines, 1) if text in line)}"

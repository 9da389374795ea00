"""Sample configurations modelled on published ones, and helpers that convert them."""

from pathlib import Path

from fenceline.config.convert.combine import import_sources
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.model.load import parse_topology
from fenceline.model.topology import Topology

DATA = Path(__file__).parent / "data"


def source(name: str, text: str | None = None) -> Source:
    """Return the test data file ``name``, or a file of that name with the given ``text``."""
    return Source(name, (DATA / name).read_text() if text is None else text)


def imported(*sources: str | Source) -> tuple[Topology, Draft]:
    """Convert these files together, and validate the topology."""
    draft = import_sources([source(item) if isinstance(item, str) else item for item in sources], "imported")
    return parse_topology(draft.raw, "imported"), draft


def line_of(name: str, text: str) -> str:
    """Return ``name:line`` for the first line that contains ``word``."""
    lines = (DATA / name).read_text().splitlines()
    return f"{name}:{next(number for number, line in enumerate(lines, 1) if text in line)}"

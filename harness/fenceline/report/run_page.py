"""The self-contained HTML page of one run. It needs only the run folder, so it can be generated at any time."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from fenceline.core.paths import replace_file
from fenceline.judge import judge, load_run
from fenceline.model.event import Event
from fenceline.report.drawing import lanes
from fenceline.report.pages import render
from fenceline.report.tables import closing_text, headline
from fenceline.report.timeline import timeline_svg, write_timeline

PAGE = "report.html"


def write_run_page(folder: Path | str) -> Path:
    """Write the page and the timeline picture of the run in ``folder`` into that folder, and return the page's path.

    Raises:
        OSError, ValueError, fenceline.model.load.TopologyError: See ``fenceline.judge.load_run``.
    """
    folder = Path(folder)
    events, topology = load_run(folder)
    judgement = judge(events, topology)
    picture = timeline_svg(events, topology, judgement)
    write_timeline(folder, picture)
    has_client = any(event.kind == "reply" for event in events)
    return replace_file(
        folder / PAGE,
        render(
            "run.html.j2",
            name=str(lanes.scenario_of(events).get("name") or folder.name),
            judgement=judgement,
            picture=picture,
            summary=[judgement.reason, headline(judgement, has_client), *closing_text(judgement).splitlines()],
            faults=_fault_rows(events),
            files=_files(folder),
            counts=sorted(Counter(event.kind for event in events).items()),
        ),
    )


def _fault_rows(events: list[Event]) -> list[tuple[str, ...]]:
    """Return a row for each fault: name, targets, injection and healing time (seconds on the timeline), and a note."""
    ordered = lanes.in_order(events)
    if not ordered:
        return []
    window = lanes.Window(ordered[0].t_ns, ordered[0].t_ns, ordered[-1].t_ns, ordered[-1].t_ns)
    return [
        (
            span.fault,
            ", ".join(span.targets),
            f"{window.seconds(span.start_ns):.2f}",
            f"{window.seconds(span.end_ns):.2f}" if span.healed else "never",
            span.note,
        )
        for span in lanes.fault_spans(ordered, window.end_ns)
    ]


def _files(folder: Path) -> list[str]:
    """Return the other files in ``folder``, as relative paths so that the folder can be moved."""
    return [str(path.relative_to(folder)) for path in sorted(folder.rglob("*")) if path.is_file() and path.name != PAGE]

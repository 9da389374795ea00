"""The command ``compare``, which runs a project's scenarios before and after a change."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from fenceline.bring_up.on_demand import provisioned
from fenceline.chaos.comparison.change import Change, Route, route_of
from fenceline.chaos.comparison.recorder import Listed
from fenceline.chaos.comparison.result import Comparison, Row
from fenceline.chaos.comparison.runs import ComparisonError, collect
from fenceline.chaos.comparison.study import Group, Settings, Study
from fenceline.cli.commands.chaos import INCONCLUSIVE, INTERRUPTED, VIOLATED, output_folder
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress
from fenceline.cli.commands.formatting import table
from fenceline.cli.commands.variation import package_settings, variation_settings
from fenceline.core.paths import replace_file
from fenceline.core.project import TOPOLOGIES_INI, Project, current_project, edited_inputs
from fenceline.core.terminal import one_line
from fenceline.core.trust import ALLOW_PATH
from fenceline.model.load import load_with_overrides
from fenceline.model.setting_paths import merged
from fenceline.model.topology import Topology
from fenceline.model.variation import varied_changes
from fenceline.report.pages import render

_STATUSES = {"SAFE": 0, "WORSE": VIOLATED, "UNDECIDED": INCONCLUSIVE}


def compare(args: argparse.Namespace) -> int:
    """Run the comparison, print it, and write its page."""
    project, variation = current_project(), variation_settings(args)
    if not (variation or args.deb or args.after):
        raise ComparisonError("name the change: with --set, --file, --command, --variable, --deb or --after")
    later = _later_project(args.after) if args.after else project
    selection = [*args.paths, *_given({"-k": args.keyword, "-m": args.tags})]
    machines = {"--fenceline-driver": args.driver, "--fenceline-time-scale": args.time_scale}
    options = [f"--rootdir={project.root}", *_given(machines)]
    interrupt_on_termination()
    collection = collect([*options, *selection])
    by_topology: dict[str, list[Listed]] = {}
    for scenario in collection.scenarios:
        by_topology.setdefault(scenario.topology, []).append(scenario)
    groups = [_group(args, project, later, variation, scenarios) for scenarios in by_topology.values()]
    if all(group.changes and all(change.is_empty for change in group.changes.values()) for group in groups):
        raise ComparisonError(f"this change alters nothing in {', '.join(by_topology)}, so there is nothing to compare")

    folder = output_folder(project, args.output, "compare")
    shared = (*options, *collection.options)
    settings = Settings(project.root, tuple(selection), shared, args.seed, args.times, args.tolerance)
    study = Study(groups, settings, folder)
    log_progress(f"to resume: the same command with --output {folder}")
    is_interrupted = False
    try:
        study.run(log_progress)
    except KeyboardInterrupt:
        is_interrupted = True
    comparison = study.result()
    page = replace_file(folder / "compare.html", render("comparison.html.j2", comparison=comparison, folder=folder))
    print(*_lines(comparison), page, sep="\n")
    if is_interrupted:
        log_progress(f"interrupted: finished runs are kept; resume with the same command and --output {folder}")
        return INTERRUPTED
    return _STATUSES[comparison.verdict]


def _given(options: dict[str, object]) -> list[str]:
    return [f"{flag}={value}" for flag, value in options.items() if value]


def _later_project(folder: Path) -> Project:
    later = current_project(folder.resolve())
    if later.root != folder.resolve() or not any(map(Path.is_dir, later.topologies)):
        raise ComparisonError(f"--after {folder}: it has no topologies: name the top folder of a copy of your project")
    if edited := edited_inputs(later.root):
        raise ComparisonError(
            f"--after {folder}: the edits of {one_line(', '.join(edited))} would not be tested, because the machines "
            "run adopted/: name the folder of `fenceline adopt FILES... --into NEW`"
        )
    ALLOW_PATH.grant([str(later.root)])  # the unchanged cluster gets its packages on the way there
    return later


def _load(project: Project, name: str, overrides: dict[str, Any] | None, settings: Sequence[str] = ()) -> Topology:
    """Return the topology ``name`` as a scenario would get it. Run its playbook or script first, if need be."""

    def load() -> Topology:
        changes = varied_changes(name, project.topologies, overrides, settings)
        return load_with_overrides(name, project.topologies, changes, "the variation" if settings else "the scenario")

    return provisioned(load, log_progress)


def _group(
    args: argparse.Namespace, project: Project, later: Project, variation: list[str], scenarios: list[Listed]
) -> Group:
    """Return the ``scenarios`` of one topology with their change. Every mistake in that is reported here."""
    scenarios = sorted(scenarios, key=lambda scenario: bool(scenario.overrides))
    name, own_overrides = scenarios[0].topology, scenarios[0].overrides
    installed = _load(later, name, own_overrides).guest.debs if name and args.deb else ()
    settings = [*variation, *package_settings(args.deb, installed)]
    options = [f"--fenceline-set={setting}" for setting in settings]
    if args.after:
        options += ["-o", f"{TOPOLOGIES_INI}={shlex.join(map(str, later.topologies))}"]
    if not name:
        return Group(scenarios, {}, tuple(options), Route(omissions=["some scenarios do not name their topology"]))
    by_overrides = {
        key: Change(_load(project, name, overrides), _load(later, name, overrides, settings))
        for key, overrides in {repr(each.overrides): each.overrides for each in scenarios}.items()
    }
    for each in (each for each in by_overrides.values() if each.unapplied):
        raise ComparisonError(
            f"--after {args.after}: {each.unapplied[0]} only describes the cluster {name}, so its edit would not be "
            "tested: give it with --set, or edit the playbook, script or configuration files"
        )
    changes = {scenario.id: by_overrides[repr(scenario.overrides)] for scenario in scenarios}
    change, route = changes[scenarios[0].id], Route()
    if args.no_rollout:
        route = Route(omissions=["--no-rollout was given"])
    elif not change.is_empty:
        route = route_of(change, lambda overrides: _load(project, name, merged(own_overrides or {}, overrides)))
    return Group(scenarios, changes, tuple(options), route)


def _lines(comparison: Comparison) -> Iterator[str]:
    for name, lines in comparison.changes.items():
        yield from ("", f"The change of {name}:", *(f"  {line}" for line in lines or ["none"]))
    yield from ("", *table(("scenario", "before", "after", ""), _cells(comparison.rows)))
    if comparison.rollout:
        cells = ((name, after, finding) for name, _, after, finding in _cells(comparison.rollout))
        yield from ("", *table(("the way there", "", ""), cells))
    yield ""
    yield from (f"Not tested on the way there: {text}" for text in comparison.rollout_omissions)
    yield from (f"Not tested: {text}" for text in comparison.not_tested)
    yield from map(one_line, comparison.reasons)
    yield f"{comparison.verdict}. {comparison.summary}"


def _cells(rows: Sequence[Row]) -> Iterator[tuple[str, str, str, str]]:
    for row in rows:
        yield one_line(row.title), row.before.verdict_text, row.after.verdict_text, row.finding_text
        yield from ((f"  {name}", before, after, "") for name, before, after in row.figures())

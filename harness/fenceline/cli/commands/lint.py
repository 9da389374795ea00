"""The command ``lint``, which checks a cluster's configuration files without starting any machine."""

from __future__ import annotations

import argparse
import difflib
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace

from fenceline.config.describe.description import read_description
from fenceline.config.formats.ha_cf import runs_pacemaker
from fenceline.config.formats.limits import resource_limits
from fenceline.config.formats.source import Location, oversized_numbers_explained
from fenceline.config.lint.budget import BUDGET_RULE
from fenceline.config.lint.diagnostic import RULES, Diagnostic, run_rules
from fenceline.config.lint.output import FORMATTERS
from fenceline.config.source.archives import read_sources
from fenceline.config.source.failover_budget import DEFAULT_BUDGET_S
from fenceline.config.source.input_files import InputFile, classify_unpacked, unread_messages
from fenceline.config.source.source_config import IncompleteConfigError, SourceConfig
from fenceline.config.source.tools import find_tools
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask, masked_errors
from fenceline.core.terminal import one_line


def lint(args: argparse.Namespace) -> int:
    """Print the diagnostics for the cluster configuration in ``args.files``.

    Returns:
        1 if any diagnostic is an error, otherwise 0.

    Raises:
        FencelineError: If an ignored rule does not exist, or the files cannot be read or parsed.
    """
    ignored = _rule_ids(args.ignore)
    with masked_errors(), resource_limits(", ".join(args.files)):
        sources = read_sources(args.files)
        with oversized_numbers_explained(sources):
            diagnostics, warnings = _check(classify_unpacked(sources, args.files), ignored)
        paths = [source.name for source in sources]
        diagnostics = [
            replace(
                diagnostic,
                message=_masked_line(diagnostic.message),
                shown_by=_masked_line(diagnostic.shown_by),
                locations=tuple(_shown_location(Location.of(location), paths) for location in diagnostic.locations),
            )
            for diagnostic in diagnostics
        ]
        warnings = [_masked_line(warning) for warning in warnings]
    for warning in warnings:
        print(f"fenceline: warning: {warning}", file=sys.stderr)
    print(FORMATTERS[args.format](diagnostics, warnings))
    return int(any(diagnostic.severity == "error" for diagnostic in diagnostics))


def _rule_ids(values: Iterable[str]) -> set[str]:
    """Return the rule ids in the comma-separated ``values``.

    Raises:
        FencelineError: If a rule does not exist.
    """
    rule_ids = {rule_id.strip() for value in values for rule_id in value.split(",")} - {""}
    problems = []
    for rule_id in sorted(rule_ids - RULES.keys()):
        nearest = difflib.get_close_matches(rule_id, list(RULES), n=3, cutoff=0)
        problems.append(f"there is no rule {rule_id!r}; the nearest ids are {', '.join(nearest)}")
    if problems:
        raise FencelineError("--ignore: correct or remove these ids", "\n".join(problems))
    return rule_ids


def _check(files: list[InputFile], ignored: set[str]) -> tuple[list[Diagnostic], list[str]]:
    """Return the diagnostics for ``files``, and a warning for each part of the cluster that could not be checked."""
    warnings = unread_messages(file.source for file in files)
    tools = find_tools()
    if tools is None:
        warnings.append("the syntax is not checked, which needs a sandbox and `fenceline image build`")
    try:
        description = read_description(files, tools, ignored_rules=ignored)
    except IncompleteConfigError as error:
        reason = " ".join(line.strip() for line in error.message.splitlines())
        warnings.append(f"the files are not a complete cluster, so only some rules apply: {reason}")
        return run_rules(
            error.config, DEFAULT_BUDGET_S, ignored | _undecidable_rules(error.config) | {BUDGET_RULE}
        ), warnings
    config = description.config
    warnings += [f"{name}: not read: {reason}" for name, reason in config.skipped_files]
    warnings += [f"{file.name}: no rule checks Patroni's settings; adopt runs them" for file in config.patroni]
    return description.diagnostics, list(dict.fromkeys([*warnings, *map(str, config.unread)]))


def _undecidable_rules(config: SourceConfig) -> set[str]:
    """Return the rules that would mistake a file missing from the incomplete ``config`` for a missing setting."""
    if not config.ha_cf:
        return {"dopd-missing"}  # ha.cf would start dopd, the DRBD outdate-peer daemon
    # If Pacemaker runs on top of Heartbeat, the fence devices are in the CIB.
    return {"heartbeat-not-fenced"} if runs_pacemaker(config.ha_cf[0].source) else set()


def _shown_location(location: Location, paths: Sequence[str]) -> Location:
    """Restore the folder that was stripped from the location's file name, so that editors and CI find the file."""
    matches = [path for path in paths if f"/{path}".endswith(f"/{location.file}")]
    return Location(_masked_line(min(matches, key=len, default=location.file)), location.line)


def _masked_line(text: str) -> str:
    return mask(one_line(text))

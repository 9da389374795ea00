"""The parser of subcommands, the value types, and the options that several commands share."""

from __future__ import annotations

import argparse
import difflib
import importlib
import re
from collections.abc import Callable, Iterable
from typing import ClassVar

from fenceline.core import trust

#: The name of the newest run.
LATEST = "latest"
#: The help text of an argument that names a cluster.
CLUSTER_HELP = "the cluster's name or id; optional if only one cluster is up"


def lazy(module: str, function: str) -> Callable[[argparse.Namespace], int]:
    """Return a function that imports ``function`` from ``fenceline.cli.commands.MODULE`` only when it is called."""

    def run(args: argparse.Namespace) -> int:
        return getattr(importlib.import_module(f"fenceline.cli.commands.{module}"), function)(args)

    return run


def _suggestion(given: str, choices: Iterable[str]) -> str:
    similar = difflib.get_close_matches(given, list(choices), n=2)
    return f"; did you mean {' or '.join(similar)}?" if similar else ""


class Parser(argparse.ArgumentParser):
    """Accepts options between positional arguments, and suggests a correction for an unknown command or option."""

    _is_parsing = False

    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self.color = False  # Python 3.14 colours the help, and ``main`` would escape that

    def parse_known_args(self, args=None, namespace=None):
        if self._is_parsing:
            return super().parse_known_args(args, namespace)
        order_matters = any(action.nargs in (argparse.PARSER, argparse.REMAINDER) for action in self._actions)
        self._is_parsing = True  # parse_known_intermixed_args calls this method again.
        try:
            parse = super().parse_known_args if order_matters else self.parse_known_intermixed_args
            parsed, unknown = parse(args, namespace)
        finally:
            self._is_parsing = False
        if unknown:
            option = unknown[0].partition("=")[0]
            hint = _suggestion(option, self._option_string_actions)
            self.error(f"unrecognized arguments: {' '.join(unknown)}{hint}")
        return parsed, unknown

    @property
    def command_names(self) -> list[str]:
        """The names of its subcommands."""
        return [name for action in self._actions if action.nargs == argparse.PARSER for name in action.choices or ()]

    def _group_hint(self, word: str) -> str:
        """Return "; " and the full name of the command ``word``, if its group was left out. Otherwise return ""."""
        groups = (action.choices for action in self._actions if isinstance(action, argparse._SubParsersAction))
        grouped = [
            f"`{group.prog} {word}`" for each in groups for group in each.values() if word in group.command_names
        ]
        return f"; use {' or '.join(grouped)}" if grouped else ""

    def _check_value(self, action, value):
        if action.nargs == argparse.PARSER and value not in action.choices:
            hint = self._group_hint(value) or _suggestion(value, action.choices) or f"; see `{self.prog} --help`"
            self.error(f"no command {value!r}{hint}")
        if action.choices and value not in action.choices and (hint := _suggestion(str(value), action.choices)):
            raise argparse.ArgumentError(action, f"invalid choice: {value!r}{hint}")
        super()._check_value(action, value)


class GroupedHelp(argparse.RawDescriptionHelpFormatter):
    """Lists the subcommands under the headings in ``GROUPS``."""

    GROUPS: ClassVar[dict[str, str]] = {
        "everyday work": "init doctor steps open logs report chaos tune compare reap",
        "test your own cluster": "provision adopt attach acceptance lint",
        "groups of further commands": "cluster runs topology fleet image kernel",
    }

    def _format_action(self, action: argparse.Action) -> str:
        if not isinstance(action, argparse._SubParsersAction):
            return super()._format_action(action)
        texts = {command.dest: command.help for command in action._choices_actions}
        lines = []
        for heading, names in self.GROUPS.items():
            lines += [f"  {heading}", *(f"    {name:<13} {texts[name]}" for name in names.split()), ""]
        return "\n".join(lines)


class Commands:
    """The subcommands of one parser."""

    def __init__(self, parser: argparse.ArgumentParser, dest: str) -> None:
        self._sub = parser.add_subparsers(
            dest=dest, metavar="COMMAND", required=True, title="commands", parser_class=Parser
        )

    def add(
        self,
        name: str,
        run: Callable[[argparse.Namespace], int] | None,
        text: str,
        epilog: str = "",
        *,
        is_check: bool = False,
    ) -> argparse.ArgumentParser:
        """Add the command ``name``, and return its parser.

        Args:
            run: The command's function, or None if it only has subcommands.
            text: Its one-line help.
            is_check: Whether exit status 1 means that the command found something. Errors then exit with 2.
        """
        parser = self._sub.add_parser(
            name,
            help=text,
            description=f"{text[0].upper()}{text[1:]}.",
            epilog=epilog,
            formatter_class=argparse.RawDescriptionHelpFormatter,
            allow_abbrev=False,
        )
        if run is not None:
            parser.set_defaults(run=run, is_check=is_check)
            # Every command takes --no-sandbox and the --allow-* options. `fenceline --help` describes them once.
            trust.add_options(parser.add_argument, help=argparse.SUPPRESS, default=argparse.SUPPRESS)
        return parser

    def group(self, name: str, text: str) -> Commands:
        """Add the command ``name`` with the one-line help ``text``, and return its subcommands."""
        return Commands(self.add(name, None, text), f"{name}_command")


def seconds(text: str) -> float:
    """Parse a duration such as ``90``, ``30min`` or ``2h``, and return seconds.

    Raises:
        argparse.ArgumentTypeError: If it is malformed. The types below do the same.
    """
    from fenceline.model.units import parse_duration

    try:
        return parse_duration(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def natural(text: str) -> int:
    """Parse an integer of 0 or more."""
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number, 0 or more")
    return int(text)


def positive(text: str) -> int:
    """Parse an integer of 1 or more."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def count(text: str) -> int:
    """Parse a number of lines."""
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of lines")
    return int(text)


def pattern(text: str) -> re.Pattern[str]:
    """Parse a regular expression."""
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"{text!r} is not a regular expression: {error}") from None


def add_deb(parser: argparse.ArgumentParser) -> None:
    """Add ``--deb``, which installs extra packages in the guests."""
    parser.add_argument(
        "--deb",
        action="append",
        default=[],
        metavar="PATH",
        help="install this package file, or this folder of packages, in all guests; may be repeated",
    )


def add_cluster_option(parser: argparse.ArgumentParser) -> None:
    """Add ``--cluster``, which selects a running cluster."""
    parser.add_argument("-c", "--cluster", metavar="CLUSTER", help=CLUSTER_HELP)


def add_runs_dir(parser: argparse.ArgumentParser) -> None:
    """Add ``--runs-dir``, the parent of the run folders."""
    parser.add_argument("--runs-dir", metavar="DIR", help="the folder of run folders (default: reports/runs)")


def add_run_folder(parser: argparse.ArgumentParser, is_optional: bool = False) -> None:
    """Add the argument ``RUN``."""
    parser.add_argument(
        "run_folder",
        metavar="RUN",
        nargs="?" if is_optional else None,
        default=LATEST,
        help=f"a run folder, its name in the runs folder, or {LATEST}" + (" (the default)" if is_optional else ""),
    )


def add_json(parser: argparse.ArgumentParser) -> None:
    """Add ``--json`` to a command that lists or checks something."""
    parser.add_argument("--json", action="store_true", help="print the result as JSON")


def add_topology(parser: argparse.ArgumentParser) -> None:
    """Add the argument ``TOPOLOGY``."""
    parser.add_argument("topology", metavar="TOPOLOGY", help="a name (see `fenceline topology list`) or a YAML file")

"""The parser of subcommands, the value types, and the options that several commands share."""

from __future__ import annotations

import argparse
import importlib
from collections.abc import Callable

from fenceline.core import trust
from fenceline.core.aliases import OPTIONS

#: The help text of an argument that names a cluster.
CLUSTER_HELP = "the cluster's name or id; optional if only one cluster is up"


def lazy(module: str, function: str) -> Callable[[argparse.Namespace], int]:
    """Return a function that imports ``function`` from ``fenceline.cli.commands.MODULE`` only when it is called."""

    def run(args: argparse.Namespace) -> int:
        return getattr(importlib.import_module(f"fenceline.cli.commands.{module}"), function)(args)

    return run


class _Parser(argparse.ArgumentParser):
    """Accepts options between positional arguments, and reports unknown ones with the subcommand's own usage."""

    _is_parsing = False

    def add_argument(self, *args, **kwargs):
        action = super().add_argument(*args, **kwargs)
        for former, current in OPTIONS.items():
            if current in action.option_strings:
                self._option_string_actions[former] = action  # an old name: accepted, but not shown in the help
        return action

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
            self.error(f"unrecognized arguments: {' '.join(unknown)}")
        return parsed, unknown


class Commands:
    """The subcommands of one parser."""

    def __init__(self, parser: argparse.ArgumentParser, dest: str) -> None:
        self._sub = parser.add_subparsers(
            dest=dest, metavar="COMMAND", required=True, title="commands", parser_class=_Parser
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
    if not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number, 0 or more")
    return int(text)


def positive(text: str) -> int:
    """Parse an integer of 1 or more."""
    if not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def count(text: str) -> int:
    """Parse a number of lines."""
    if not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of lines")
    return int(text)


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


def add_run_folder(parser: argparse.ArgumentParser) -> None:
    """Add the argument ``RUN``."""
    parser.add_argument("run_folder", metavar="RUN", help="a run folder, or its name in the runs folder")


def add_topology(parser: argparse.ArgumentParser) -> None:
    """Add the argument ``TOPOLOGY``."""
    parser.add_argument("topology", metavar="TOPOLOGY", help="a name (see `fenceline topology list`) or a YAML file")

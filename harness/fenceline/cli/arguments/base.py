"""How the words of a command are said: its parser, what reads a value, and the options that several have."""

from __future__ import annotations

import argparse
import importlib
from collections.abc import Callable

from fenceline.core import trust

#: What the help says of a word that names a cluster.
CLUSTER = "its name or id; may be left out while only one is up"


def lazy(module: str, function: str) -> Callable[[argparse.Namespace], int]:
    """Imports what a command needs only when it is run: --help and the shell's completion stay quick."""

    def run(args: argparse.Namespace) -> int:
        return getattr(importlib.import_module(f"fenceline.cli.commands.{module}"), function)(args)

    return run


class _Parser(argparse.ArgumentParser):
    """Options go anywhere, also between a command's other words (argparse takes those in one piece only). What it does
    not know is an error of its own: with its own usage, not that of all commands."""

    _is_inside = False

    def parse_known_args(self, args=None, namespace=None):
        if self._is_inside:
            return super().parse_known_args(args, namespace)
        has_own_order = any(action.nargs in (argparse.PARSER, argparse.REMAINDER) for action in self._actions)
        self._is_inside = True  # what follows comes back here
        try:
            parse = super().parse_known_args if has_own_order else self.parse_known_intermixed_args
            found, unknown = parse(args, namespace)
        finally:
            self._is_inside = False
        if unknown:
            self.error(f"unrecognized arguments: {' '.join(unknown)}")
        return found, unknown


class Commands:
    """Adds subcommands that look alike."""

    def __init__(self, parser: argparse.ArgumentParser, dest: str) -> None:
        self._sub = parser.add_subparsers(
            dest=dest, metavar="COMMAND", required=True, title="commands", parser_class=_Parser
        )

    def add(
        self, name: str, run: Callable[[argparse.Namespace], int] | None, text: str, epilog: str = "",
        *, answers: bool = False
    ) -> argparse.ArgumentParser:
        """The parser of the command ``name``. One that ``answers`` says by the exit status 1 that something was found:
        an error of its own ends it with 2."""
        parser = self._sub.add_parser(
            name,
            help=text,
            description=f"{text[0].upper()}{text[1:]}.",
            epilog=epilog,
            formatter_class=argparse.RawDescriptionHelpFormatter,
            allow_abbrev=False,
        )
        if run is not None:
            parser.set_defaults(run=run, answers=answers)
            # Every command takes them, and `fenceline --help` describes them once.
            trust.add_options(parser.add_argument, help=argparse.SUPPRESS, default=argparse.SUPPRESS)
        return parser


def seconds(text: str) -> float:
    """A time as users write it (``90``, ``30min``, ``2h``), in seconds.

    Raises:
        argparse.ArgumentTypeError: it is none; so with all of these.
    """
    from fenceline.model.units import parse_duration

    try:
        return parse_duration(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def natural(text: str) -> int:
    """A whole number, 0 or more."""
    if not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number, 0 or more")
    return int(text)


def positive(text: str) -> int:
    """A whole number above 0."""
    if not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def count(text: str) -> int:
    """A number of lines."""
    if not text.isdigit():
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of lines")
    return int(text)


def add_deb(parser: argparse.ArgumentParser) -> None:
    """``--deb``: packages that are laid over the guests."""
    parser.add_argument(
        "--deb",
        action="append",
        default=[],
        metavar="PATH",
        help="lay this package (a file, or a folder of them) over all guests; may be repeated",
    )


def add_cluster_option(parser: argparse.ArgumentParser) -> None:
    """``--cluster``: which of those that are up."""
    parser.add_argument("-c", "--cluster", metavar="CLUSTER", help=CLUSTER)


def add_runs_dir(parser: argparse.ArgumentParser) -> None:
    """``--runs-dir``: where run folders are."""
    parser.add_argument("--runs-dir", metavar="DIR", help="the folder of run folders (default: reports/runs)")


def add_run_folder(parser: argparse.ArgumentParser) -> None:
    """``RUN``: one of them."""
    parser.add_argument("run_folder", metavar="RUN", help="a run folder, or its name in the runs folder")


def add_topology(parser: argparse.ArgumentParser) -> None:
    """``TOPOLOGY``: which one to build."""
    parser.add_argument("topology", metavar="TOPOLOGY", help="a name (see `fenceline topology list`) or a YAML file")

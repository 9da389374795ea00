"""The ``fenceline`` command.

``arguments`` defines each subcommand's options, and ``commands`` implements it. This module turns errors into messages.
"""

from __future__ import annotations

import argparse
import gc
import os
import sys
from collections.abc import Sequence
from importlib.metadata import version

import shtab

from fenceline.cli.arguments import adopt, chaos, cluster, compare, host, runs
from fenceline.cli.arguments.base import Commands, GroupedHelp, Parser
from fenceline.core import trust
from fenceline.core.build import begin_session
from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import FencelineError
from fenceline.core.terminal import printable_output
from fenceline.machines.supported_host import require_supported_host

#: ``git bisect run`` stops at this status. It would take a lower one for a bad commit.
_BISECT_ABORT = 128
#: Commands load long logs and histories. With Python's 700, the collector would keep visiting all their objects.
_OBJECTS_PER_COLLECTION = 100_000
_EPILOG = """\
exit status: 0 success; 1 failure; 2 wrong usage, or a bad topology or run folder; 130 interrupted.
Some commands have their own: see their --help. FENCELINE_DEBUG=1 shows the traceback of an internal error.
"""


def make_parser() -> argparse.ArgumentParser:
    """Return the parser of ``fenceline``. In its result, ``run`` is the function of the chosen command."""
    parser = Parser(
        prog="fenceline",
        epilog=_EPILOG,
        formatter_class=GroupedHelp,
        allow_abbrev=False,
        description="Chaos and acceptance tests for high-availability clusters, on virtual machines.\n"
        "`pytest features/` runs the scenarios. This command sets up the host, starts clusters\n"
        "for experiments, checks configurations, and analyses saved runs.",
    )
    parser.add_argument("--version", action="version", version=f"fenceline {version(DISTRIBUTION)}")
    shtab.add_argument_to(parser, "--completion", help="print the script that completes commands in this shell")
    trust.add_options(parser.add_argument_group("trust options, before or after any command").add_argument)
    commands = Commands(parser, "command_name")
    host.add_init(commands)
    host.add_doctor(commands)
    runs.add_steps(commands)
    runs.add_viewing(commands)
    runs.add_report(commands)
    chaos.add_chaos(commands)
    chaos.add_tune(commands)
    compare.add_compare(commands)
    host.add_reap(commands)
    cluster.add_provision(commands)
    adopt.add_accept(commands)
    adopt.add_attach(commands)
    adopt.add_lint(commands)
    cluster.add_cluster(commands)
    runs.add_runs(commands)
    runs.add_topology(commands)
    chaos.add_fleet(commands)
    host.add_image(commands)
    host.add_kernel(commands)
    return parser


@printable_output()
def main(argv: Sequence[str] | None = None) -> int:
    """Run ``fenceline`` with ``argv``, and return its exit status. A traceback is shown only with FENCELINE_DEBUG."""
    args = argparse.Namespace()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    try:
        args = make_parser().parse_args(argv)  # This loads the plug-ins, for their drivers.
        trust.grant_options(args)
        begin_session()
        makes_network = getattr(args, "makes_network", False) and not getattr(args, "live", False)
        if makes_network or getattr(args, "needs_supported_host", False):
            require_supported_host()
        if argv is None and makes_network:
            _enter_user_namespace(args)
        status = args.run(args)
        print(end="", flush=True)  # Unlike sys.stdout.flush(), this works without a stdout.
        return status
    except SystemExit as stop:
        if stop.code == 2 and any(word.startswith("--bis") for word in argv or sys.argv):
            return _BISECT_ABORT
        raise
    except KeyboardInterrupt:
        print("fenceline: interrupted", file=sys.stderr)
        return 130
    except BrokenPipeError:
        # The reader, such as head, has left. Keep Python from complaining when it flushes at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141  # 128 + SIGPIPE, as a shell reports it
    except Exception as error:
        if os.environ.get("FENCELINE_DEBUG"):
            raise
        text, status = _explain(error)
        print(f"fenceline: {text}", file=sys.stderr)
        if getattr(args, "bisect", None) is not None:
            return _BISECT_ABORT
        # For a command that checks something, status 1 means that it found a problem.
        return max(status, 2) if getattr(args, "is_check", False) else status


def _enter_user_namespace(args: argparse.Namespace) -> None:
    """Restart an ordinary user's command as root of a user namespace, if its driver needs host networking."""
    from fenceline.host import rootless
    from fenceline.machines.drivers import needs_network

    if needs_network(getattr(args, "driver", None)):
        rootless.reexec_if_unprivileged(sys.orig_argv, network=getattr(args, "needs_internet", False))


def _explain(error: Exception) -> tuple[str, int]:
    """Return the message and the exit status for ``error``."""
    from fenceline.model.load import TopologyError

    if isinstance(error, FencelineError):
        detail = "".join(f"\n  {line}" for line in error.detail.splitlines())
        return error.message + detail, error.status
    if isinstance(error, TopologyError):
        return str(error), 2
    if isinstance(error, OSError):
        return f"{error.filename or 'the system'}: {error.strerror or error}", 1
    return (f"internal error: {type(error).__name__}: {error} (FENCELINE_DEBUG=1 shows the traceback)", 1)

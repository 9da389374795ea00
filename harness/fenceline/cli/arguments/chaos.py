"""The words of the commands that draw, play and spread chaos."""

from __future__ import annotations

import argparse
from pathlib import Path

from fenceline.cli.arguments.base import Commands, add_topology, lazy, natural, positive, seconds

_CHAOS_EPILOG = """\
exit status: 0 no promise broke; 1 one did; 2 it could not be played (wrong usage, a bad schedule, profile
or topology, what the host lacks); 3 too little was proven: no episode passed.
"""


def _add_schedule(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("schedule", metavar="SCHEDULE", help="its file, or the run folder of an episode or a scenario")


def add_sweep(commands: Commands) -> None:
    sweep = commands.add(
        "sweep",
        lazy("sweep", "sweep"),
        "inject a second fault at every point of a scenario's or a schedule's course, in virtual time",
        "The schedule is played once alone. Then, for each event of its course between two moments and each node,\n"
        "once more from the same seed with the second fault just after that event: the same up to there. Writes\n"
        "found-N.feature for each that breaks a promise; its run folder is one for `fenceline replay`.\n"
        "May be ended at any time, and goes on with the same --output.\n"
        "example: fenceline sweep cut.yaml --fault power-off node=each --from 'fencing starts' --most 20 -j 2\n"
        "exit status: 0 no promise broke; 1 one did; 2 it could not be played; 3 nothing was proven.",
        answers=True,
    )
    _add_schedule(sweep)
    sweep.add_argument(
        "--fault",
        nargs="+",
        required=True,
        metavar=("NAME", "KEY=VALUE"),
        help="the second fault; `node=each` means each member in turn (see `fenceline fault list`)",
    )
    sweep.add_argument(
        "--from",
        dest="first",
        metavar="MOMENT",
        help="begin where this comes: 'fencing starts', 'node rs-02 has mounted', ... (default: the first fault)",
    )
    sweep.add_argument("--to", dest="last", metavar="MOMENT", help="end where this comes (default: the schedule's end)")
    sweep.add_argument(
        "--lasts", type=seconds, metavar="TIME", help="heal the second fault after so long (default: at the end)"
    )
    sweep.add_argument(
        "--most",
        type=positive,
        default=0,
        metavar="N",
        help="so many runs at most, spread evenly over the course (default: all)",
    )
    sweep.add_argument(
        "--for",
        dest="time",
        type=seconds,
        default=3600.0,
        metavar="TIME",
        help="begin no further run after so long (default: 1h)",
    )
    sweep.add_argument("--seed", type=natural, metavar="N", help="of the world (default: the schedule's)")
    sweep.add_argument("-j", "--jobs", type=positive, default=1, metavar="N", help="worlds side by side (default: 1)")
    sweep.add_argument("-o", "--output", metavar="DIR", help="the sweep's folder (default: a new one in reports/chaos)")


def add_chaos(commands: Commands) -> None:
    chaos = Commands(
        commands.add("chaos", None, "break clusters in ways that nobody wrote down, from a seed"), "chaos_command"
    )
    for add in (_add_run, _add_replay, _add_shrink, _add_nightly, _add_coverage):
        add(chaos)


def _add_machines(parser: argparse.ArgumentParser, *, by_schedule: bool = False) -> None:
    from fenceline.machines import drivers

    parser.set_defaults(makes_network=True)
    parser.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=None if by_schedule else drivers.AUTO,
        help="where machines come from (default: " + ("the schedule's)" if by_schedule else "auto)"),
    )
    parser.add_argument("--libvirt-uri", metavar="URI", help="use this libvirt instead of a private one")
    parser.add_argument(
        "-o", "--output", metavar="DIR", help="where run folders go (default: a new folder in reports/chaos)"
    )


def _add_run(chaos: Commands) -> None:
    run = chaos.add("run", lazy("chaos", "run"), "draw and play episodes on one topology", _CHAOS_EPILOG, answers=True)
    add_topology(run)
    run.add_argument(
        "--profile",
        metavar="PROFILE",
        default="everything",
        help="what may be drawn: a YAML file, or network, power, storage, fencing, load, time, admin, "
        "everything (default)",
    )
    run.add_argument("--service", metavar="NAME", help="whose fail-over it is about (default: the first)")
    run.add_argument("--seed", type=natural, metavar="N", help="of all chance (default: drawn and told)")
    run.add_argument(
        "--for",
        dest="time",
        type=seconds,
        default=0.0,
        metavar="TIME",
        help="begin further episodes for so long: 30min, 2h (default: one episode)",
    )
    run.add_argument("--length", type=seconds, default=60.0, metavar="TIME", help="of one episode (default: 60s)")
    run.add_argument(
        "--keep",
        action="store_true",
        help="a soak: one cluster all the time, never rebuilt; what grows is told (docs/chaos.md)",
    )
    run.add_argument("--dry-run", action="store_true", help="print the first schedule, and play nothing")
    run.add_argument(
        "--guided",
        action="store_true",
        help="prefer what the history says has seldom been hit, and grow schedules that took a new course",
    )
    _add_machines(run)


def _add_replay(chaos: Commands) -> None:
    replay = chaos.add("replay", lazy("chaos", "replay"), "play a schedule again", _CHAOS_EPILOG, answers=True)
    _add_schedule(replay)
    replay.add_argument("--times", type=positive, default=1, metavar="N", help="so many times (default: once)")
    _add_machines(replay, by_schedule=True)


def _add_shrink(chaos: Commands) -> None:
    shrink = chaos.add(
        "shrink",
        lazy("chaos", "shrink"),
        "make a schedule that broke a promise as short as it gets, and a feature",
        "It is repeated first, to know how often it fails; then actions are taken out, parameters made simpler, times\n"
        "earlier or anchored to a moment. A change is kept where the same promise breaks no less often, as far as\n"
        "chance lets one tell.\n"
        "exit status: 1 it broke again; 2 it could not be played; 3 it did not break again.",
        answers=True,
    )
    _add_schedule(shrink)
    shrink.add_argument("--promise", metavar="PROMISE", help="which one must break (default: what breaks first)")
    shrink.add_argument(
        "--times",
        type=positive,
        metavar="N",
        help="repeat the first and the last so many times (default: 5; once in virtual time)",
    )
    shrink.add_argument(
        "--for",
        dest="time",
        type=seconds,
        default=3600.0,
        metavar="TIME",
        help="begin no further run after so long (default: 1h)",
    )
    shrink.add_argument(
        "--feature", metavar="FILE", help="where the feature goes (default: found.feature beside the schedule)"
    )
    _add_machines(shrink, by_schedule=True)


def _add_nightly(chaos: Commands) -> None:
    nightly = chaos.add(
        "nightly",
        lazy("nightly", "nightly"),
        "play a plan's episodes for a night, and report",
        "PLAN is a YAML file: topologies, profiles, time, length, seed, clusters, disk (docs/chaos.md). It may be\n"
        "ended at any time, by kill -9 too, and goes on where it was when it is begun again with the same --output.\n"
        "exit status: 0 nothing new; 1 a promise broke in a way that no earlier night knew; 2 it could not be\n"
        "played; 3 too little was proven (the last lines say what); 130 interrupted.",
        answers=True,
    )
    nightly.add_argument("plan", metavar="PLAN")
    nightly.add_argument(
        "--seed", type=natural, metavar="N", help="the seed of all that is drawn (default: the plan's)"
    )
    nightly.add_argument("-j", "--jobs", type=positive, metavar="N", help="clusters side by side (default: the plan's)")
    nightly.add_argument(
        "--scheduler",
        metavar="ADDRESS",
        help="play on the workers of this scheduler (tls://host:8786) instead of here",
    )
    _add_certificates_option(nightly, "client")
    nightly.add_argument(
        "-o", "--output", metavar="DIR", help="the campaign's folder (default: a new one in reports/chaos)"
    )


def _add_coverage(chaos: Commands) -> None:
    coverage = chaos.add(
        "coverage",
        lazy("chaos", "coverage"),
        "print what was hit in which state, and what never",
        "It is added up over all nights, in the history, and drawn into coverage.svg beside it.",
    )
    coverage.add_argument("--topology", metavar="NAME", help="only on this one (default: all together)")
    coverage.add_argument(
        "--profile", metavar="PROFILE", default="everything", help="whose faults (default: everything)"
    )
    coverage.add_argument("--history", metavar="FILE", help="the SQLite file (default: reports/history.sqlite)")
    coverage.add_argument(
        "-o", "--output", metavar="FILE", help="the picture (default: coverage.svg beside the history)"
    )


def _add_certificates_option(parser: argparse.ArgumentParser, role: str) -> None:
    parser.add_argument(
        "--certificates",
        type=Path,
        metavar="DIR",
        help=f"the folder with ca.pem, {role}.pem and {role}.key from `fenceline certificates`; required for tls://",
    )


def add_fleet(commands: Commands) -> None:
    """Add the commands that set up a fleet."""
    certificates = commands.add(
        "certificates",
        lazy("fleet", "certificates"),
        "create the TLS certificates of a fleet",
        "Anyone who has one of the keys can run commands on every host of the fleet. To revoke a key, create a new\n"
        "set and replace the files on all hosts.",
    )
    certificates.add_argument("folder", type=Path, metavar="DIR", help="a new folder, outside of any project")
    certificates.add_argument(
        "--days", type=positive, default=730, metavar="N", help="how long they are valid (default: 730)"
    )
    scheduler = commands.add(
        "scheduler",
        lazy("fleet", "scheduler"),
        "run the scheduler of a fleet",
        "It opens one port and no dashboard. It needs the extra pytest-fenceline[fleet].",
    )
    scheduler.add_argument(
        "address", metavar="ADDRESS", help="where to listen: tls://0.0.0.0:8786; tcp:// only on a loopback address"
    )
    _add_certificates_option(scheduler, "scheduler")
    _add_worker(commands)


def _add_worker(commands: Commands) -> None:
    from fenceline.machines import drivers

    worker = commands.add(
        "worker",
        lazy("fleet", "worker"),
        "play the episodes of another host's campaign on this hypervisor",
        "SCHEDULER is a `fenceline scheduler`, which `fenceline chaos nightly --scheduler` asks. A worker\n"
        "whose code or guest image is another one is refused there. It needs the extra pytest-fenceline[fleet].",
    )
    _add_certificates_option(worker, "worker")
    worker.add_argument(
        "scheduler",
        metavar="SCHEDULER",
        help="its address: tls://host:8786; - for a pipe, as `pytest "
        "--fenceline-libvirt-uri qemu+ssh://HOST/system` makes",
    )
    worker.add_argument("--clusters", type=positive, default=1, metavar="N", help="side by side (default: 1)")
    worker.add_argument(
        "--driver", choices=drivers.driver_names(), default=drivers.AUTO, help="where machines come from (default: auto)"
    )
    worker.add_argument("--name", help="what to call it (default: the host's name)")
    worker.add_argument(
        "--patience",
        type=seconds,
        default=60.0,
        metavar="TIME",
        help="give up where the scheduler is not there for so long (default: 60s)",
    )

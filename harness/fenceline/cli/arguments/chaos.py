"""The options of ``chaos``, ``tune`` and ``fleet`` (worker hosts under one scheduler).

A schedule is the timed list of faults of one episode. A finding is one cause of failures on one topology. A
baseline is a file of accepted findings.
"""

from __future__ import annotations

import argparse
import contextlib
from datetime import date
from pathlib import Path
from typing import get_args

from fenceline.cli.arguments.base import Commands, add_deb, add_json, add_topology, lazy, natural, positive, seconds
from fenceline.machines.drivers import TIME_SCALE_OPTION
from fenceline.model.release import Release

_CHAOS_EPILOG = """\
exit status: 0 all invariants held; 1 one was violated; 2 it could not run (wrong usage, a bad schedule, profile
or topology, or something missing on the host); 3 inconclusive: no episode passed.
"""


def _add_schedule(parser: argparse.ArgumentParser, others: str = "") -> None:
    parser.add_argument(
        "schedule",
        metavar="SCHEDULE",
        help=f"a file of timed faults, the run folder of an episode or a scenario, or latest{others}",
    )


def _add_time_limit(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--for",
        dest="time",
        type=seconds,
        default=3600.0,
        metavar="TIME",
        help="start no run after this time (default: 1h)",
    )


def _add_sweep(commands: Commands) -> None:
    sweep = commands.add(
        "sweep",
        lazy("sweep", "sweep"),
        "inject a second fault after each event of a run, in virtual time",
        "Runs the schedule once. Then runs it again for each event between two moments, with the second fault\n"
        "just after that event. Each failing run leaves a found-N.feature, and a run folder for "
        "`fenceline runs replay`.\n"
        "To resume an interrupted sweep, give the same --output.\n"
        "example: fenceline chaos sweep cut.yaml --fault power-off node=each --from 'fencing starts' "
        "--max-runs 20 -j 2\n"
        "exit status: 0 all invariants held; 1 one was violated; 2 it could not run; 3 inconclusive.",
        is_check=True,
    )
    sweep.set_defaults(needs_supported_host=True)
    _add_schedule(sweep)
    sweep.add_argument(
        "--fault",
        nargs="+",
        required=True,
        metavar=("NAME", "KEY=VALUE"),
        help="the second fault; `node=each` means each member in turn (see `fenceline cluster fault list`)",
    )
    sweep.add_argument(
        "--from",
        dest="first",
        metavar="MOMENT",
        help="start at this moment, such as 'fencing starts' or 'node rs-02 has mounted' (default: the first fault)",
    )
    sweep.add_argument(
        "--to", dest="last", metavar="MOMENT", help="end at this moment (default: the end of the schedule)"
    )
    sweep.add_argument(
        "--duration", type=seconds, metavar="TIME", help="heal the second fault after this time (default: at the end)"
    )
    sweep.add_argument(
        "--max-runs",
        type=positive,
        default=0,
        metavar="N",
        help="the maximum number of runs, spread evenly over the events (default: no limit)",
    )
    _add_time_limit(sweep)
    sweep.add_argument("--seed", type=natural, metavar="N", help="the simulation's seed (default: the schedule's)")
    sweep.add_argument(
        "-j", "--jobs", type=positive, default=1, metavar="N", help="how many runs to do in parallel (default: 1)"
    )
    sweep.add_argument("-o", "--output", metavar="DIR", help="the sweep's folder (default: a new one in reports/chaos)")


def add_chaos(commands: Commands) -> None:
    chaos = commands.group("chaos", "generate sequences of faults from a seed, and run them")
    for add in (_add_run, _add_replay, _add_shrink, _add_triage, _add_nightly, _add_accept, _add_sweep, _add_coverage):
        add(chaos)


def _add_machines(parser: argparse.ArgumentParser, *, by_schedule: bool = False) -> None:
    from fenceline.machines import drivers

    # makes_network restarts an ordinary user's command as root of a user namespace, where it can create networks.
    parser.set_defaults(makes_network=True)
    parser.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=None if by_schedule else drivers.AUTO,
        help="the driver of the machines (default: " + ("the schedule's)" if by_schedule else "auto)"),
    )
    parser.add_argument("--time-scale", **TIME_SCALE_OPTION)
    parser.add_argument("--libvirt-uri", metavar="URI", help="use this libvirt instead of a private one")
    parser.add_argument(
        "-o", "--output", metavar="DIR", help="where run folders go (default: a new folder in reports/chaos)"
    )


def _add_run(chaos: Commands) -> None:
    run = chaos.add(
        "run", lazy("chaos", "run"), "generate and run episodes on one topology", _CHAOS_EPILOG, is_check=True
    )
    add_topology(run)
    run.add_argument(
        "--profile",
        metavar="PROFILE",
        default="everything",
        help=(
            "which faults to generate: a YAML file, or network, power, storage, fencing, load, time, admin, sites, "
            "everything (default)"
        ),
    )
    run.add_argument("--service", metavar="NAME", help="the service that clients probe (default: the first)")
    run.add_argument("--seed", type=natural, metavar="N", help="the seed (default: a random one, which is printed)")
    run.add_argument(
        "--for",
        dest="time",
        type=seconds,
        default=0.0,
        metavar="TIME",
        help="keep starting episodes for this time, such as 30min or 2h (default: one episode)",
    )
    run.add_argument(
        "--length", type=seconds, default=60.0, metavar="TIME", help="the duration of one episode (default: 60s)"
    )
    run.add_argument(
        "--keep",
        action="store_true",
        help="soak test: use one cluster throughout, and report whether memory use, open files or logs grow",
    )
    run.add_argument("--dry-run", action="store_true", help="print the first schedule, and run nothing")
    _add_machines(run)


def _add_workers(parser: argparse.ArgumentParser, default: str = "1") -> None:
    parser.add_argument(
        "-j", "--jobs", type=positive, metavar="N", help=f"how many clusters to run in parallel (default: {default})"
    )
    parser.add_argument(
        "--scheduler", metavar="ADDRESS", help="run on the fleet of this scheduler, such as tls://host:8786"
    )
    _add_certificates_option(parser, "client")


def _add_replay(chaos: Commands) -> None:
    replay = chaos.add(
        "replay",
        lazy("experiment", "replay"),
        "run a schedule or a scenario again, over several seeds and with a variation",
        "--set, --file, --deb and --release make a variation. Each seed then runs without and with it, and the\n"
        "outcomes are compared. The exit status is that of the varied runs.\n"
        "example: fenceline chaos replay latest --set stack.token=5s -j 2\n" + _CHAOS_EPILOG,
        is_check=True,
    )
    _add_schedule(replay, "; or a scenario, as pytest takes it")
    replay.add_argument(
        "--times",
        type=positive,
        metavar="N",
        help="how many seeds to run, beginning with the schedule's own (default: 1, or 4 with a variation)",
    )
    add_variation(replay)
    replay.add_argument(
        "--bisect",
        metavar="INVARIANT",
        help="for `git bisect run`: run only the variation, with one seed unless --times is given, and exit with 0 if "
        "INVARIANT held, 1 if it was violated (even as expected), 125 if the run does not decide, or 128 on an error",
    )
    _add_workers(replay)
    _add_machines(replay, by_schedule=True)


def add_variation(parser: argparse.ArgumentParser) -> None:
    """Add the options that ``fenceline.cli.commands.variation`` reads."""
    for name, metavar, text in (
        ("--set", "PATH=VALUE", "change this setting, such as stack.token=5s or config.cib.properties.batch-limit=4"),
        ("--variable", "NAME=VALUE", "provision the cluster with this variable of the playbook or script"),
        ("--file", "[NODE:]PATH=FILE", "give the file PATH of the nodes, or of NODE, the content of your FILE"),
        ("--command", "COMMAND", "run this shell command on the first member, once the cluster is up"),
        ("--member-command", "COMMAND", "the same on every member"),
    ):
        destination = f"{name[2:].replace('-', '_')}s" if "command" in name else name[2:]
        parser.add_argument(
            name, action="append", default=[], dest=destination, metavar=metavar, help=f"{text}; may be repeated"
        )
    add_deb(parser)
    parser.add_argument("--release", choices=get_args(Release), help="use this Debian release in the guests")


def _add_triage(chaos: Commands) -> None:
    from fenceline.machines import drivers

    triage = chaos.add(
        "triage",
        lazy("nightly", "triage"),
        "shrink a failure, measure its rate, and test a remedy",
        "Takes each cause of the failure through the steps that a campaign does. To resume, give the same --output.\n"
        "exit status: 1 it failed again; 2 it could not run; 3 it did not fail again.",
        is_check=True,
    )
    _add_schedule(triage)
    _add_time_limit(triage)
    triage.add_argument("--driver", choices=drivers.driver_names(), help="the driver (default: the schedule's)")
    _add_baseline_option(triage)
    _add_workers(triage)
    triage.add_argument("-o", "--output", metavar="DIR", help="its folder (default: a new one in reports/chaos)")


def _add_shrink(chaos: Commands) -> None:
    shrink = chaos.add(
        "shrink",
        lazy("chaos", "shrink"),
        "reduce a failing schedule to a minimal one, and write it as a feature",
        "Repeats the schedule to measure its failure rate. Then removes faults, simplifies parameters and shortens\n"
        "the times. A change is kept if the same cause still does the same harm about as often.\n"
        "exit status: 1 it failed again; 2 it could not run; 3 it did not fail again.",
        is_check=True,
    )
    _add_schedule(shrink)
    shrink.add_argument(
        "--invariant",
        metavar="NAME",
        help="the invariant that must stay violated (default: the first that is)",
    )
    shrink.add_argument(
        "--times",
        type=positive,
        metavar="N",
        help="how often to repeat the original and the result (default: 5, or 1 in virtual time)",
    )
    _add_time_limit(shrink)
    shrink.add_argument(
        "--feature", metavar="FILE", help="where the feature goes (default: found.feature beside the schedule)"
    )
    _add_machines(shrink, by_schedule=True)


def _add_nightly(chaos: Commands) -> None:
    nightly = chaos.add(
        "nightly",
        lazy("nightly", "nightly"),
        "run a campaign from a plan, triage its findings, and write its report",
        "To resume an interrupted campaign, even after kill -9, give the same --output.\n"
        "exit status: 0 every finding is accepted or open; 1 a finding fails the campaign; 2 it could not run;\n"
        "3 inconclusive, for example because an episode is BROKEN (the last lines say why); 130 interrupted.",
        is_check=True,
    )
    nightly.add_argument(
        "plan", metavar="PLAN", help="a YAML file with the campaign's settings, such as topologies, profiles and time"
    )
    _add_baseline_option(nightly)
    nightly.add_argument("--seed", type=natural, metavar="N", help="the seed (default: the plan's)")
    _add_workers(nightly, "the plan's")
    nightly.add_argument(
        "--fail-on-open",
        action="store_true",
        help="also fail on findings that need several faults and harm only availability",
    )
    nightly.add_argument(
        "--alluredir",
        type=Path,
        metavar="DIR",
        help="add the Allure results to this folder, such as pytest's (default: one in the campaign's folder)",
    )
    nightly.add_argument(
        "-o", "--output", metavar="DIR", help="the campaign's folder (default: a new one in reports/chaos)"
    )


def _percent(text: str) -> float:
    with contextlib.suppress(ValueError):
        if 0 <= (value := float(text.removesuffix("%"))) <= 100:
            return value
    raise argparse.ArgumentTypeError(f"{text!r} is not a percentage from 0 to 100")


def add_tune(commands: Commands) -> None:
    from fenceline.machines import drivers

    tune = commands.add(
        "tune",
        lazy("tune", "tune"),
        "find timeouts that meet an RTO, and cause no failover for mere noise",
        "Measures power cuts and noise with several timeouts, in virtual time. Checks the best with a split, with new\n"
        "seeds and once in real time, and prints it as a diff. It changes no file. To resume, give the same --output.\n"
        "example: fenceline tune web-iscsi --rto 15s --pause 3s\n"
        "exit status: 0 a proposal; 1 none, or a split is unsafe; 2 it could not run; 3 inconclusive.",
        is_check=True,
    )
    tune.set_defaults(needs_supported_host=True)
    add_topology(tune)
    tune.add_argument(
        "--rto",
        type=seconds,
        required=True,
        metavar="TIME",
        help="the longest downtime after the loss of the active node",
    )
    noise = tune.add_argument_group("noise that must cause no failover (0 leaves one out)")
    for name, kind, default, metavar, text in (
        ("--pause", seconds, "2s", "TIME", "a pause of a node, as by a snapshot"),
        ("--loss", _percent, "2", "PERCENT", "packet loss on the networks of heartbeats and storage"),
        ("--cpu", _percent, "100", "PERCENT", "the CPU load of the active node"),
        (
            "--disk-delay",
            seconds,
            "200ms",
            "TIME",
            "the delay of shared disks; without any, the system disk is kept busy",
        ),
    ):
        noise.add_argument(name, type=kind, default=default, metavar=metavar, help=f"{text} (default: {default})")
    tune.add_argument(
        "--vary",
        action="append",
        default=[],
        metavar="PATH[=TIME,...]",
        help="vary this setting, such as stack.token=2s,5s; may be repeated (default: those of the longest phases)",
    )
    tune.add_argument("--service", metavar="NAME", help="the service that clients probe (default: the first)")
    tune.add_argument(
        "--seeds", type=positive, default=8, metavar="N", help="how many new seeds check the proposal (default: 8)"
    )
    tune.add_argument("--seed", type=natural, default=1, metavar="N", help="the seed of all seeds (default: 1)")
    tune.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=drivers.AUTO,
        help="the driver of the check in real time (default: auto)",
    )
    _add_workers(tune, "2")
    tune.set_defaults(jobs=2)
    tune.add_argument("-o", "--output", metavar="DIR", help="its folder (default: a new one in reports/chaos)")


def _add_baseline_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--baseline", type=Path, metavar="FILE", help="the accepted findings (default: baseline.yaml in the project)"
    )


def _date(text: str) -> date:
    try:
        return date.fromisoformat(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is not a date: write YYYY-MM-DD") from None


def _add_accept(chaos: Commands) -> None:
    accept = chaos.add(
        "accept",
        lazy("baseline", "accept"),
        "add a campaign's finding to the baseline",
        "An accepted finding no longer fails a campaign, unless it does other harm, or lasts 1.5 times as long.\n"
        "The file's comments and other entries are kept.\n"
        "example: fenceline chaos accept 3f9a0c51d2 --reason 'fixed in the next release'",
    )
    accept.add_argument("findings", nargs="+", metavar="FINDING", help="the id that the campaign printed")
    accept.add_argument("--reason", required=True, metavar="TEXT", help="why the finding is accepted")
    accept.add_argument(
        "--until", type=_date, metavar="DATE", help="the last day on which it is accepted, as YYYY-MM-DD in UTC"
    )
    _add_baseline_option(accept)
    accept.add_argument(
        "--campaign", type=Path, metavar="DIR", help="the campaign's folder (default: any in reports/chaos)"
    )


def _add_coverage(chaos: Commands) -> None:
    coverage = chaos.add(
        "coverage",
        lazy("chaos", "coverage"),
        "show which faults have hit the cluster in which state",
        "The counts cover all episodes recorded in the --history file. They are also drawn as coverage.svg.",
    )
    add_json(coverage)
    coverage.add_argument("--topology", metavar="NAME", help="count only this topology (default: all)")
    coverage.add_argument(
        "--profile",
        metavar="PROFILE",
        default="everything",
        help="list the faults of this profile (default: everything)",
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
        help=f"the folder with ca.pem, {role}.pem and {role}.key from `fenceline fleet certificates`; required for tls://",
    )


def add_fleet(parent: Commands) -> None:
    commands = parent.group("fleet", "share the runs among several hosts")
    certificates = commands.add(
        "certificates",
        lazy("fleet", "certificates"),
        "create the TLS certificates of a fleet (several hosts that share the runs)",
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
        "run the jobs of a fleet on this host",
        "A worker whose code or guest image differs from that of the host that submits the jobs is refused.\n"
        "It needs the extra pytest-fenceline[fleet].",
    )
    worker.set_defaults(needs_supported_host=True)
    _add_certificates_option(worker, "worker")
    worker.add_argument(
        "scheduler",
        metavar="SCHEDULER",
        help=(
            "the scheduler's address, such as tls://host:8786, or `-` to read jobs from standard input "
            "(Fenceline does that itself for a qemu+ssh:// libvirt URI)"
        ),
    )
    worker.add_argument(
        "--clusters", type=positive, default=1, metavar="N", help="how many clusters to run in parallel (default: 1)"
    )
    worker.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=drivers.AUTO,
        help="the driver of the machines, unless a campaign's plan names one (default: auto)",
    )
    worker.add_argument("--name", help="the worker's name (default: the host's name)")
    worker.add_argument(
        "--timeout",
        type=seconds,
        default=60.0,
        metavar="TIME",
        help="exit if the scheduler is unreachable for this time (default: 60s)",
    )

"""The options of the commands that work on a running cluster."""

from __future__ import annotations

import argparse

from fenceline.cli.arguments.base import (
    CLUSTER_HELP,
    Commands,
    add_cluster_option,
    add_deb,
    add_json,
    add_runs_dir,
    add_topology,
    count,
    lazy,
    seconds,
)
from fenceline.machines.drivers import TIME_SCALE_OPTION

_UP_EPILOG = """\
The cluster runs in the background until `cluster down`. Ctrl-C or a failure during the start removes it again.
Its run folder stays, and so do its private consoles. Repetitive events are thinned out, so the log of an
idle cluster grows by about 0.1 MB an hour.
"""


def _add_cluster_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("cluster", metavar="CLUSTER", nargs="?", help=CLUSTER_HELP)


def add_provision(commands: Commands) -> None:
    provision = commands.add(
        "provision",
        lazy("provision", "provision"),
        "build a cluster with your own playbook or script, and cache its disks",
        "Runs the topology's `provision` on blank machines, unless the cache has the result, and prints the cluster\n"
        "that was discovered. Scenarios, `up` and `chaos` do the same when they need it.\n"
        "example: fenceline provision web --feature features/acceptance.feature",
    )
    add_topology(provision)
    provision.add_argument(
        "--feature", metavar="FILE", help="write the cluster's acceptance scenarios to this new file"
    )
    provision.add_argument("--force", action="store_true", help="run it again, for example to get updated packages")
    provision.add_argument(
        "--keep",
        action="store_true",
        help="if it fails, keep the machines for a shell, and to continue on them (the default in a terminal)",
    )
    provision.set_defaults(needs_supported_host=True)


def add_cluster(parent: Commands) -> None:
    from fenceline.machines import drivers

    commands = parent.group("cluster", "start a cluster and experiment with it by hand, or abort a live run")
    up = commands.add("up", lazy("cluster", "up"), "start a cluster and leave it running", _UP_EPILOG)
    add_topology(up)
    up.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=drivers.AUTO,
        help="the driver of the machines (default: auto, which is libvirt if KVM works and otherwise uml)",
    )
    up.add_argument("--time-scale", **TIME_SCALE_OPTION)
    up.add_argument("--libvirt-uri", metavar="URI", help="use this libvirt daemon instead of a private one")
    add_deb(up)
    up.add_argument("--name", help="the cluster's name (default: the topology's)")
    add_runs_dir(up)
    # makes_network restarts an ordinary user's command as root of a user namespace, where it can create networks.
    up.set_defaults(makes_network=True)
    status = commands.add(
        "status",
        lazy("cluster", "status"),
        "show nodes, quorum, resources, active faults and the last incident",
    )
    _add_cluster_argument(status)
    add_json(status)
    ssh = commands.add(
        "ssh",
        lazy("tools", "ssh"),
        "open a shell on a node, or run a command there",
        "Runs OpenSSH's client with the cluster's key, and returns its exit status.\n"
        "Everything after NODE belongs to COMMAND, so put --cluster before NODE.",
    )
    add_cluster_option(ssh)
    ssh.add_argument("node", metavar="NODE", help="any machine of the cluster, including a storage host")
    ssh.add_argument(
        "command", metavar="COMMAND", nargs=argparse.REMAINDER, help="what to run (default: a shell)"
    ).required = False
    advance = commands.add(
        "advance",
        lazy("cluster", "advance"),
        "advance the clock of a cluster in virtual time",
        "Virtual time does not advance between commands.\nexample: fenceline cluster advance 10s",
    )
    advance.add_argument("time", metavar="TIME", type=seconds, help="500ms, 10s, 5min")
    add_cluster_option(advance)
    _add_fault(commands)
    _add_tools(commands)
    console = commands.add("console", lazy("cluster", "console"), "print what a node wrote to its console")
    add_cluster_option(console)
    console.add_argument("node", metavar="NODE", help="a machine of the cluster")
    console.add_argument(
        "-f", "--follow", action="store_true", help="keep printing until Ctrl-C, or until the cluster is taken down"
    )
    console.add_argument("-n", "--lines", type=count, metavar="N", help="begin with the last N lines (default: all)")
    down = commands.add(
        "down",
        lazy("cluster", "down"),
        "take a cluster down and print the verdict of its run",
        "exit status: 0 everything was removed, whatever the verdict; 1 something was not.",
    )
    _add_cluster_argument(down)
    down.add_argument("--all", action="store_true", help="every cluster that is up")
    commands.add(
        "abort",
        lazy("attach", "abort"),
        "stop a run on an attached cluster, and undo its faults",
        "Run this in a second terminal, as the user who started the run. It returns when the nodes are clean.",
    )


def _add_tools(commands: Commands) -> None:
    run = commands.add(
        "exec",
        lazy("tools", "run_inside"),
        "run a host program inside the cluster's network",
        "Machine names resolve to their management addresses, and ssh and scp need no options. The environment has\n"
        "FENCELINE_NODES, _MACHINES, _CLUSTER, _TOPOLOGY, _RUN, _SSH_CONFIG and _SSH_KEY. Returns the exit status of "
        "COMMAND.\n"
        "example: fenceline cluster exec -- sh -c 'for n in $FENCELINE_NODES; do ssh $n crm_mon -1; done'",
    )
    add_cluster_option(run)
    run.add_argument(
        "command", metavar="COMMAND", nargs=argparse.REMAINDER, help="what to run (default: a shell)"
    ).required = False
    cp = commands.add(
        "cp",
        lazy("tools", "cp"),
        "copy files or folders to or from machines",
        "example: fenceline cluster cp rs-01:/var/log/pacemaker ./logs",
    )
    add_cluster_option(cp)
    cp.add_argument("source", metavar="SOURCE", nargs="+", help="PATH or NODE:PATH")
    cp.add_argument("target", metavar="TARGET", help="PATH or NODE:PATH")
    config = commands.add(
        "ssh-config",
        lazy("tools", "ssh_config"),
        "print an OpenSSH configuration for the machines",
        "example: fenceline cluster ssh-config > config; rsync -e 'ssh -F config' rs-01:/etc/corosync .",
    )
    _add_cluster_argument(config)
    inventory = commands.add(
        "inventory",
        lazy("tools", "inventory"),
        "print an inventory for Ansible",
        "Its groups are the roles: cluster, storage, ...\n"
        "example: fenceline cluster inventory > hosts.json; ansible -i hosts.json cluster -m ping",
    )
    _add_cluster_argument(inventory)
    note = commands.add(
        "note",
        lazy("tools", "note"),
        "mark a period of manual changes in the event log",
        "Between begin and end, only the safety invariants (two mounts, lost writes, ...) are checked.\n"
        "Services may stop or move, and nodes may be fenced, without a fault.",
    )
    note.add_argument("what", choices=("begin", "end"))
    note.add_argument("name", metavar="NAME", help="a name for the period, such as cts-lab")
    add_cluster_option(note)


def _add_fault(commands: Commands) -> None:
    fault = commands.group("fault", "inject faults into a running cluster, and heal them")
    listed = fault.add(
        "list", lazy("faults", "list_faults"), "show every fault, its parameters, their units and ranges"
    )
    listed.add_argument(
        "word", metavar="WORD", nargs="?", default="", help="list only the faults whose names contain this"
    )
    add_json(listed)
    inject = fault.add(
        "inject",
        lazy("faults", "inject"),
        "inject a fault and wait until it is confirmed",
        "example: fenceline cluster fault inject network-cut node=rs-01 networks=heartbeat",
    )
    inject.add_argument("name", metavar="NAME", help="see `fenceline cluster fault list`")
    # Otherwise argparse would list it among the missing arguments.
    inject.add_argument("parameters", metavar="KEY=VALUE", nargs="*", help="its parameters").required = False
    inject.add_argument("--json", action="store_true", help="the fault and its evidence as JSON")
    add_cluster_option(inject)
    heal = fault.add("heal", lazy("faults", "heal"), "heal a fault and wait until that is confirmed")
    heal.add_argument(
        "fault",
        metavar="FAULT",
        nargs="?",
        default="all",
        help="the number that `inject` and `status` show, a name (all faults of that name), or all (default: all)",
    )
    add_cluster_option(heal)

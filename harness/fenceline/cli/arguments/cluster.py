"""The words of the commands for a cluster that stands: up and down, its nodes, tools inside of it, faults."""

from __future__ import annotations

import argparse

from fenceline.cli.arguments.base import (
    CLUSTER,
    Commands,
    add_cluster_option,
    add_deb,
    add_runs_dir,
    add_topology,
    count,
    lazy,
    seconds,
)

_UP_EPILOG = """\
The cluster stays up in the background until `fenceline down`. Ctrl-C, or a failure, removes all of it again;
only its run folder stays, with the event log and the consoles. While nothing happens the log grows by some 0.1 MB an
hour: what is repeated is thinned, and all is kept for 6 s before and after whatever happens.
"""


def _add_cluster_word(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("cluster", metavar="CLUSTER", nargs="?", help=CLUSTER)


def add_cluster(commands: Commands) -> None:
    from fenceline.machines import drivers

    up = commands.add("up", lazy("cluster", "up"), "bring a cluster up and leave it standing", _UP_EPILOG)
    add_topology(up)
    up.add_argument(
        "--driver",
        choices=drivers.driver_names(),
        default=drivers.AUTO,
        help="where machines come from (default: auto: libvirt where KVM works, else uml)",
    )
    up.add_argument("--libvirt-uri", metavar="URI", help="use this libvirt instead of a private one in the fabric")
    add_deb(up)
    up.add_argument("--name", help="what to call the cluster (default: as the topology)")
    add_runs_dir(up)
    up.set_defaults(makes_network=True)
    status = commands.add(
        "status",
        lazy("cluster", "status"),
        "show nodes, quorum, resources, owners, faults in force and the last outage",
    )
    _add_cluster_word(status)
    status.add_argument("--json", action="store_true", help="the same as JSON")
    ssh = commands.add(
        "ssh",
        lazy("tools", "ssh"),
        "open a shell on a node, or run a command there",
        "OpenSSH's own client, run inside the fabric with the run's key; its exit status is ours.\n"
        "Options of COMMAND are its own: --cluster goes before NODE.",
    )
    add_cluster_option(ssh)
    ssh.add_argument("node", metavar="NODE", help="a machine of the cluster, the storage host too")
    ssh.add_argument("command", metavar="COMMAND", nargs=argparse.REMAINDER,
                     help="what to run (default: a shell)").required = False
    step = commands.add(
        "step",
        lazy("cluster", "step"),
        "let time pass for a cluster in virtual time",
        "Between commands the time of such a cluster stands still.\nexample: fenceline step 10s",
    )
    step.add_argument("time", metavar="TIME", type=seconds, help="500ms, 10s, 5min")
    add_cluster_option(step)
    add_tools(commands)
    console = commands.add("console", lazy("cluster", "console"), "print what a node wrote to its console")
    add_cluster_option(console)
    console.add_argument("node", metavar="NODE", help="a machine of the cluster")
    console.add_argument("-f", "--follow", action="store_true", help="go on until Ctrl-C or the cluster's end")
    console.add_argument("-n", "--lines", type=count, metavar="N", help="begin with the last N lines (default: all)")
    down = commands.add(
        "down",
        lazy("cluster", "down"),
        "take a cluster down and print the verdict of its run",
        "exit status: 0 all was removed, whatever the verdict (for that: fenceline judge RUN); 1 it was not.",
    )
    _add_cluster_word(down)
    down.add_argument("--all", action="store_true", help="every cluster that is up")


def add_tools(commands: Commands) -> None:
    run = commands.add(
        "exec",
        lazy("tools", "run_inside"),
        "run any command of this host inside the cluster's network",
        "The machines' names mean their management addresses there, ssh and scp need no options, and it has in its\n"
        "environment FENCELINE_NODES, _MACHINES, _CLUSTER, _TOPOLOGY, _RUN, _SSH_CONFIG and _SSH_KEY. Its exit status\n"
        "is ours.\n"
        "example: fenceline exec -- sh -c 'for n in $FENCELINE_NODES; do ssh $n crm_mon -1; done'",
    )
    add_cluster_option(run)
    run.add_argument("command", metavar="COMMAND", nargs=argparse.REMAINDER,
                     help="what to run (default: a shell)").required = False
    cp = commands.add(
        "cp",
        lazy("tools", "cp"),
        "copy files or folders to or from machines",
        "example: fenceline cp rs-01:/var/log/pacemaker ./logs",
    )
    add_cluster_option(cp)
    cp.add_argument("source", metavar="SOURCE", nargs="+", help="PATH or NODE:PATH")
    cp.add_argument("target", metavar="TARGET", help="PATH or NODE:PATH")
    config = commands.add(
        "ssh-config",
        lazy("tools", "ssh_config"),
        "print an OpenSSH configuration for the machines",
        "example: fenceline ssh-config > config; rsync -e 'ssh -F config' rs-01:/etc/corosync .",
    )
    _add_cluster_word(config)
    inventory = commands.add(
        "inventory",
        lazy("tools", "inventory"),
        "print an inventory for Ansible",
        "Its groups are the roles: cluster, storage, ...\n"
        "example: fenceline inventory > hosts.json; ansible -i hosts.json cluster -m ping",
    )
    _add_cluster_word(inventory)
    note = commands.add(
        "note",
        lazy("tools", "note"),
        "say in the log that somebody else is at work",
        "Between begin and end the cluster is judged for safety only: what stops, moves or is fenced\n"
        "needs no fault as its reason. Afterwards everything is owed again.",
    )
    note.add_argument("what", choices=("begin", "end"))
    note.add_argument("name", metavar="NAME", help='who, or what he does: "cts-lab"')
    add_cluster_option(note)


def add_fault(commands: Commands) -> None:
    fault = Commands(commands.add("fault", None, "break a standing cluster, and heal it"), "fault_command")
    listed = fault.add(
        "list", lazy("faults", "list_faults"), "show every fault, its parameters, their units and ranges"
    )
    listed.add_argument("word", metavar="WORD", nargs="?", default="", help="only those with this in their names")
    inject = fault.add(
        "inject",
        lazy("faults", "inject"),
        "inject a fault and wait until it is confirmed",
        "example: fenceline fault inject network-cut node=rs-01 networks=heartbeat",
    )
    inject.add_argument("name", metavar="NAME", help="see `fenceline fault list`")
    # argparse would name it among what is missing
    inject.add_argument("parameters", metavar="KEY=VALUE", nargs="*", help="its parameters").required = False
    inject.add_argument("--json", action="store_true", help="the fault and its evidence as JSON")
    add_cluster_option(inject)
    heal = fault.add("heal", lazy("faults", "heal"), "heal a fault and wait until it is seen to be healed")
    heal.add_argument(
        "fault",
        metavar="FAULT",
        nargs="?",
        default="all",
        help="the number that `inject` and `status` show, a name (all faults of that name), or all (default: all)",
    )
    add_cluster_option(heal)

"""``ssh``, ``exec``, ``cp``, ``ssh-config``, ``inventory`` and ``note``: other people's tools on a standing cluster."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import sys
from pathlib import Path
from typing import NoReturn

from fenceline.cluster.access import ENTER, HOSTS, SSH_CONFIG
from fenceline.core.errors import ClusterError, HostError
from fenceline.core.places import search_path
from fenceline.lab import control
from fenceline.model.load import load_run_topology
from fenceline.model.topology import Topology

_COMMAND_WITHIN = 3600.0  # s of real time: a world in virtual time takes as long as the host is busy
#: Inside the fabric: names of machines mean what they mean there, for every program, and ssh needs no option. Who runs
#: this has mounts of his own.
_NAMES = (f'mount --bind "$0/{HOSTS}" /etc/hosts && if [ -e /etc/ssh/ssh_config ]; then mount --bind "$0/{SSH_CONFIG}" '
          '/etc/ssh/ssh_config; fi && exec "$@"')


def standing(name: str | None, node: str | None = None) -> tuple[control.Standing, Topology]:
    """The cluster that a command is about, with machines that this host's programs can speak to.

    Raises:
        ControlError: see ``control.find``.
        ClusterError: it is still coming up, or has no network of this host's.
        HostError: what it takes is not installed, or not allowed.
    """
    entry = control.find(name, node)
    if not entry.ready:
        raise ClusterError(f"{entry.name} is still coming up; wait for `fenceline up`")
    if not os.access(entry.folder, os.X_OK):
        raise HostError(f"{entry.folder} is another user's: do this as the one who said `fenceline up`")
    if not (Path(entry.folder) / ENTER).exists():
        raise ClusterError(f"{entry.name} has no network of this host's: the driver {entry.driver} keeps its machines "
                           "to itself; `fenceline ssh NODE COMMAND` works there too")
    for program, package in (("ip", "iproute2"), ("ssh", "openssh-client")):
        if shutil.which(program, path=search_path()) is None:
            raise HostError(f"{program} is not installed: apt-get install {package}")
    return entry, load_run_topology(Path(entry.run))


def environment(entry: control.Standing, topology: Topology) -> dict[str, str]:
    """What a tool is told of the cluster ``entry``, beside its own environment."""
    roles: dict[str, list[str]] = {}
    for node, settings in topology.nodes.items():
        roles.setdefault(settings.role, []).append(node)
    return {
        "FENCELINE_CLUSTER": entry.name,
        "FENCELINE_TOPOLOGY": entry.topology,
        "FENCELINE_RUN": entry.run,
        "FENCELINE_NODES": " ".join(topology.cluster_nodes),
        "FENCELINE_MACHINES": " ".join(topology.nodes),
        "FENCELINE_SSH_CONFIG": f"{entry.folder}/{SSH_CONFIG}",
        "FENCELINE_SSH_KEY": f"{entry.folder}/id_ed25519",
        **{f"FENCELINE_{role.upper().replace('-', '_')}_NODES": " ".join(nodes) for role, nodes in roles.items()
           if role != "cluster"},
    }


def _become(words: list[str], more: dict[str, str] | None = None) -> NoReturn:
    sys.stdout.flush()
    os.execvpe(words[0], words, os.environ | {"PATH": search_path()} | (more or {}))


def _words(command: list[str]) -> list[str]:
    return command[1:] if command[:1] == ["--"] else command


def _ask_line(entry: control.Standing, node: str, command: str) -> int:
    done = control.ask(entry, "run", _COMMAND_WITHIN, node=node, command=command)
    sys.stdout.write(done["out"])
    sys.stderr.write(done["err"])
    return done["status"]


def _by_line(entry: control.Standing, node: str, command: str) -> int:
    """What ssh does, over the machine's own command line: no network leads into a world with a time of its own."""
    control.check_node(entry, control.nodes_of(entry), node)
    if command:
        return _ask_line(entry, node, command)
    status = 0
    while True:
        try:
            line = input(f"{node}# ").strip()
        except EOFError:
            print()
            return status
        if line == "exit":
            return status
        if line:
            status = _ask_line(entry, node, line)


def ssh(args: argparse.Namespace) -> int:
    """Becomes an SSH client that is connected to a node."""
    entry = control.find(args.cluster, args.node)
    if entry.has_own_time:
        return _by_line(entry, args.node, " ".join(_words(args.command)))
    entry, topology = standing(args.cluster, args.node)
    control.check_node(entry, topology.nodes, args.node)
    # a connection that is kept open would hang for a moment where the node has just died
    _become(["ssh", "-F", f"{entry.folder}/{SSH_CONFIG}", "-o", "ControlPath=none", args.node, *_words(args.command)])


def run_inside(args: argparse.Namespace) -> int:
    """Becomes a command inside the fabric, to which the machines are known by their names."""
    entry, topology = standing(args.cluster)
    words = _words(args.command) or [os.environ.get("SHELL", "/bin/sh")]
    _become([f"{entry.folder}/{ENTER}", "sh", "-c", _NAMES, entry.folder, *words], environment(entry, topology))


def cp(args: argparse.Namespace) -> int:
    """Becomes scp: files to or from machines."""
    named = [path.split(":", 1)[0] for path in (*args.source, args.target) if ":" in path.split("/", 1)[0]]
    if not named:
        raise ClusterError("cp: none of these is on a machine: say NODE:PATH")
    entry, topology = standing(args.cluster, named[0])
    for node in named:
        control.check_node(entry, topology.nodes, node)
    _become(["scp", "-F", f"{entry.folder}/{SSH_CONFIG}", "-o", "ControlPath=none", "-r", "-q", *args.source,
             args.target])


def ssh_config(args: argparse.Namespace) -> int:
    """Prints an OpenSSH configuration by which any tool of this host reaches the machines."""
    entry, _ = standing(args.cluster)
    print((Path(entry.folder) / SSH_CONFIG).read_text(), end="")
    return 0


def inventory(args: argparse.Namespace) -> int:
    """Prints an inventory for Ansible, which takes JSON for the YAML that it is."""
    entry, topology = standing(args.cluster)
    roles = sorted({node.role for node in topology.nodes.values()})
    told = {"all": {
        "vars": {"ansible_user": "root", "ansible_python_interpreter": "/usr/bin/python3",
                 "ansible_ssh_common_args": f"-F {entry.folder}/{SSH_CONFIG}"},
        "children": {role.replace("-", "_"): {"hosts": {node: {} for node in topology.nodes_with(role)}}
                     for role in roles}}}
    print(json.dumps(told, indent=2))
    return 0


def note(args: argparse.Namespace) -> int:
    """Writes into the log that somebody else begins, or ends, to do something to a cluster."""
    entry = control.find(args.cluster)
    control.ask(entry, "note", what=args.what, name=args.name)
    print(f"{entry.name}: {args.name} {'begins' if args.what == 'begin' else 'has ended'}")
    return 0

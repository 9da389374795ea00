"""The commands ``ssh``, ``exec``, ``cp``, ``ssh-config``, ``inventory`` and ``note``, which let other tools reach a
cluster.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import sys
from pathlib import Path
from typing import NoReturn

from fenceline.bring_up.access import ENTER, HOSTS, SSH_CONFIG
from fenceline.core.errors import ClusterError, HostError
from fenceline.core.places import search_path
from fenceline.lab import control
from fenceline.model.load import load_run_topology
from fenceline.model.topology import Topology

_COMMAND_TIMEOUT_S = 3600.0  # In real time, because a simulation can be slow on a busy host.
#: Runs in a private mount namespace. It makes machine names resolve, and lets ssh work without options.
_RESOLVE_NAMES_SCRIPT = (
    f'mount --bind "$0/{HOSTS}" /etc/hosts && if [ -e /etc/ssh/ssh_config ]; then mount --bind "$0/{SSH_CONFIG}" '
    '/etc/ssh/ssh_config; fi && exec "$@"'
)


def reachable_cluster(name: str | None, node: str | None = None) -> tuple[control.ClusterInfo, Topology]:
    """Return a running cluster that host programs can reach, and its topology.

    Raises:
        ControlError: See ``control.find``.
        ClusterError: If it is still starting, or runs in virtual time.
        HostError: If it belongs to another user, or ip or ssh is not installed.
    """
    info = control.find(name, node)
    if not info.ready:
        raise ClusterError(f"{info.name} is still coming up; wait for `fenceline cluster up`")
    if not os.access(info.folder, os.X_OK):
        raise HostError(f"{info.folder} belongs to another user: run this as the user who ran `fenceline cluster up`")
    if not (Path(info.folder) / ENTER).exists():
        raise ClusterError(
            f"{info.name} has no network on this host, because it uses the driver {info.driver}; "
            "`fenceline cluster ssh NODE "
            "COMMAND` works with every driver"
        )
    for program, package in (("ip", "iproute2"), ("ssh", "openssh-client")):
        if shutil.which(program, path=search_path()) is None:
            raise HostError(f"{program} is not installed: apt-get install {package}")
    return info, load_run_topology(Path(info.run))


def environment(info: control.ClusterInfo, topology: Topology) -> dict[str, str]:
    """Return the environment variables that describe the cluster to a tool."""
    roles: dict[str, list[str]] = {}
    for node, settings in topology.nodes.items():
        roles.setdefault(settings.role, []).append(node)
    return {
        "FENCELINE_CLUSTER": info.name,
        "FENCELINE_TOPOLOGY": info.topology,
        "FENCELINE_RUN": info.run,
        "FENCELINE_NODES": " ".join(topology.cluster_nodes),
        "FENCELINE_MACHINES": " ".join(topology.nodes),
        "FENCELINE_SSH_CONFIG": f"{info.folder}/{SSH_CONFIG}",
        "FENCELINE_SSH_KEY": f"{info.folder}/id_ed25519",
        **{
            f"FENCELINE_{role.upper().replace('-', '_')}_NODES": " ".join(nodes)
            for role, nodes in roles.items()
            if role != "cluster"
        },
    }


def _exec(command: list[str], variables: dict[str, str] | None = None) -> NoReturn:
    sys.stdout.flush()
    os.execvpe(command[0], command, os.environ | {"PATH": search_path()} | (variables or {}))


def _without_separator(command: list[str]) -> list[str]:
    return command[1:] if command[:1] == ["--"] else command


def _run_on_console(info: control.ClusterInfo, node: str, command: str) -> int:
    result = control.request(info, "run", _COMMAND_TIMEOUT_S, node=node, command=command)
    if sys.stdout.isatty():
        sys.stdout.write(result["out"])
    else:  # a file or a pipe gets the data unchanged, as with ssh
        sys.stdout.buffer.write(result["out"].encode(errors="replace"))
    sys.stderr.write(result["err"])
    return result["status"]


def _console_session(info: control.ClusterInfo, node: str, command: str) -> int:
    """Imitate ssh over the machine's console, because no network leads into a simulation."""
    control.check_node(info, control.nodes_of(info), node)
    if command:
        return _run_on_console(info, node, command)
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
            status = _run_on_console(info, node, line)


def ssh(args: argparse.Namespace) -> int:
    """Replace this process with an SSH client that is connected to a node."""
    info = control.find(args.cluster, args.node)
    if info.has_own_time:  # it runs in virtual time
        return _console_session(info, args.node, " ".join(_without_separator(args.command)))
    info, topology = reachable_cluster(args.cluster, args.node)
    control.check_node(info, topology.nodes, args.node)
    # A shared connection would hang for a while if the node has just died.
    _exec(
        [
            "ssh",
            "-F",
            f"{info.folder}/{SSH_CONFIG}",
            "-o",
            "ControlPath=none",
            args.node,
            *_without_separator(args.command),
        ]
    )


def run_inside(args: argparse.Namespace) -> int:
    """Replace this process with a command inside the cluster's network namespace."""
    info, topology = reachable_cluster(args.cluster)
    command = _without_separator(args.command) or [os.environ.get("SHELL", "/bin/sh")]
    _exec(
        [f"{info.folder}/{ENTER}", "sh", "-c", _RESOLVE_NAMES_SCRIPT, info.folder, *command],
        environment(info, topology),
    )


def cp(args: argparse.Namespace) -> int:
    """Replace this process with scp."""
    named = [path.split(":", 1)[0] for path in (*args.source, args.target) if ":" in path.split("/", 1)[0]]
    if not named:
        raise ClusterError("cp: neither side is on a machine: write NODE:PATH")
    info, topology = reachable_cluster(args.cluster, named[0])
    for node in named:
        control.check_node(info, topology.nodes, node)
    _exec(["scp", "-F", f"{info.folder}/{SSH_CONFIG}", "-o", "ControlPath=none", "-r", "-q", *args.source, args.target])


def ssh_config(args: argparse.Namespace) -> int:
    """Print an OpenSSH configuration with which host programs reach the machines."""
    info, _ = reachable_cluster(args.cluster)
    print((Path(info.folder) / SSH_CONFIG).read_text(), end="")
    return 0


def inventory(args: argparse.Namespace) -> int:
    """Print an Ansible inventory. It is JSON, which Ansible reads as YAML."""
    info, topology = reachable_cluster(args.cluster)
    roles = sorted({node.role for node in topology.nodes.values()})
    groups = {
        "all": {
            "vars": {
                "ansible_python_interpreter": "auto_silent",
                "ansible_ssh_common_args": f"-F {info.folder}/{SSH_CONFIG}",
            },
            "children": {
                role.replace("-", "_"): {"hosts": {node: {} for node in topology.nodes_with(role)}} for role in roles
            },
        }
    }
    print(json.dumps(groups, indent=2))
    return 0


def note(args: argparse.Namespace) -> int:
    """Log the start or the end of a period of manual changes."""
    info = control.find(args.cluster)
    control.request(info, "note", what=args.what, name=args.name)
    print(f"{info.name}: {args.name} {'begins' if args.what == 'begin' else 'has ended'}")
    return 0

"""Asks Pacemaker's scheduler what it would do if a node were lost (crm_simulate(8)).

The only access to the cluster is a query of its CIB. The tools work on a private copy, which stays on the member.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable

from fenceline.stacks.pacemaker import crm_mon
from fenceline.stacks.state import ClusterState

#: Some failovers take two transitions: what depends on a promotion or on a remote connection may start in the second.
_SCRIPT = """\
set -e
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
trap 'exit 1' HUP INT TERM PIPE
cd "$folder"
cibadmin --query >live
sed "$1" live >before
shift
export CIB_shadow_dir="$folder" CIB_file="$folder/after"
crm_simulate --quiet --simulate --xml-file before --save-output between "$@" >&2
crm_simulate --quiet --simulate --xml-file between --save-output after >&2
"""


def command(lost: str, is_remote: bool, version: crm_mon.Version = crm_mon.CURRENT) -> list[str]:
    """Return the command that prints, as crm_mon's XML, the state that would follow the loss of the node ``lost``."""
    script = _SCRIPT + shlex.join(crm_mon.command(version, fence_history=0))
    if not is_remote:
        return ["sh", "-c", script, "sh", "", "--node-fail", lost]
    # The simulation would just reconnect to a failed remote node, so the copy bans all resources from it instead.
    ban = f'<rsc_location id="fenceline-lost" rsc-pattern=".*" node="{lost}" score="-INFINITY"/>'
    return ["sh", "-c", script, "sh", f"s,<constraints/>,<constraints></constraints>,; s,</constraints>,{ban}&,"]


def owners(state: ClusterState, services: Iterable[str]) -> dict[str, str]:
    """Return {name: node} for the ``services`` that run on one node, and the resources that are promoted on one."""
    promoted = [resource for resource in state.resources if resource.is_promoted]
    names = [resource.name for resource in promoted]
    return {service: node for service in services if (node := state.owner(service))} | {
        resource.name: node for resource in promoted if names.count(resource.name) == 1 for node in resource.nodes
    }

"""Builds "staging" and "production" with pcs, and reads what a live run must leave as it is."""

from __future__ import annotations

import json
import shlex
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from benchmarks.attach.site import Site
from fenceline.judge import load_run
from fenceline.model.addressing import address, bmc_address, management_address
from fenceline.model.event import Event, View
from fenceline.model.topology import Topology

MACHINES = Path(__file__).with_name("machines.yaml")
STAGING, PRODUCTION = ("node1", "node2", "node3"), ("twin1", "twin2", "twin3")
_CLUSTERS = {"staging": STAGING, "production": PRODUCTION}
#: What the controller calls the members of staging. The members' own names lead to production.
DESTINATIONS = tuple(f"root@staging-{node}" for node in STAGING)
_HAS_FORMED = "timeout 180 sh -c 'until [ $(crm_mon -1 -n | grep -c online) = 3 ]; do sleep 2; done'"
#: bash reads this file for each command that arrives through SSH.
_LOG_COMMANDS = """echo 'echo "$BASH_EXECUTION_STRING" >>/root/commands' >/root/.bashrc"""
_CONFIGURATION = """\
cibadmin --query --scope configuration | grep -v last-lrm-refresh
cat /etc/corosync/corosync.conf
systemctl is-enabled corosync pacemaker firewalld
systemctl is-active corosync pacemaker firewalld
nft list tables
find /etc/systemd /run /var/lib -name '*fenceline-attach*'
"""
_HISTORY = """\
cat /proc/sys/kernel/random/boot_id
corosync-quorumtool -s | grep 'Ring ID'
cibadmin --query | grep -oE '(epoch|call-id)="[0-9]+"'
stonith_admin --history '*'
"""


def _script(file: str, **variables: object) -> str:
    settings = "".join(f"{key}={shlex.quote(str(value))}\n" for key, value in variables.items())
    return settings + Path(__file__).with_name(file).read_text()


def build(site: Site) -> None:
    """Set both clusters up on the blank machines of ``site``, and wait until they run their resources."""
    topology = site.topology
    bmc = json.loads(site.on_node(STAGING[0], "cat /etc/fenceline/bmcs.json"))[STAGING[0]]

    def build_cluster(cluster: str, machines: tuple[str, ...]) -> None:
        addresses = " ".join(str(address(topology, machine, "heartbeat")) for machine in machines)
        scripts = [_script("node.sh", cluster=cluster, name=name, addresses=addresses) for name in STAGING]
        with ThreadPoolExecutor() as threads:
            list(threads.map(site.on_node, machines, scripts))
        site.on_node(machines[0], _HAS_FORMED)
        bmcs = " ".join(str(bmc_address(topology, machine)) for machine in machines)
        site.on_node(
            machines[0], _script("resources.sh", cluster=cluster, bmcs=bmcs, user=bmc["user"], password=bmc["password"])
        )

    with ThreadPoolExecutor() as threads:
        list(threads.map(build_cluster, _CLUSTERS, _CLUSTERS.values()))
    for machine in PRODUCTION:
        site.on_node(machine, _LOG_COMMANDS)


def mislead_controller(site: Site) -> None:
    """Let the names node1 to node3 lead the controller to production, and ``DESTINATIONS`` to staging."""
    hosts = dict(zip((*STAGING, *(f"staging-{node}" for node in STAGING)), (*PRODUCTION, *STAGING), strict=True))
    common = site.ssh_settings().rpartition("\nHost ")[2].partition("\n")[2]
    site.use_ssh_settings(
        "".join(
            f"Host {host}\n    HostName {management_address(site.topology, machine)}\n"
            f"    HostKeyAlias {machine}\n    ControlPath none\n{common}"
            for host, machine in hosts.items()
        )
    )


def state(site: Site) -> list[str]:
    """Return the configuration of all machines, and for production also its boots, memberships and actions."""
    scripts = dict.fromkeys(STAGING, _CONFIGURATION) | dict.fromkeys(PRODUCTION, _CONFIGURATION + _HISTORY)
    return [f"{node}: {line}" for node in scripts for line in site.on_node(node, scripts[node]).splitlines()]


def staging_log(site: Site) -> tuple[list[Event], Topology]:
    """Return the events of the machines' own observers, and their topology, without production."""
    events, topology = load_run(site.run_folder)
    names = {str(address(topology, node, "heartbeat")): node for node in STAGING}

    def with_names(event: Event) -> Event:
        if not isinstance(event, View):
            return event
        return replace(event, data=event.data | {"members": [names[member] for member in event.members]})

    nodes = {name: node for name, node in topology.nodes.items() if name not in PRODUCTION}
    return (
        [with_names(event) for event in events if event.node not in PRODUCTION],
        topology.model_copy(update={"nodes": nodes}),
    )


def production_logins(site: Site) -> int:
    """Return how often a controller has logged in to production."""
    return sum(int(site.on_node(node, "grep -c 'SSH_CONNECTIO[N]' /root/commands || :")) for node in PRODUCTION)

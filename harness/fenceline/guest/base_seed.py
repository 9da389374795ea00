"""The part of the seed that every node gets, whatever its role: host name, addresses, SSH keys and the guest agent.

A seed is the set of files and setup commands that a node receives at boot. It is unrelated to a random seed.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Any

from fenceline.guest.seed import Seed
from fenceline.guest.ssh import KeyPair
from fenceline.model.addressing import address, device, mac
from fenceline.model.service import Service
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import NetworkRole
from fenceline.model.virtual_machines import is_virtual_machine

#: The image build keeps packages from starting their services. In a running machine they may do so.
_ALLOW_SERVICE_STARTS = (
    "rm -f /usr/sbin/policy-rc.d; [ ! -e /usr/sbin/start-stop-daemon.REAL ] || "
    "mv -f /usr/sbin/start-stop-daemon.REAL /usr/sbin/start-stop-daemon"
)
_AGENT = Path(__file__).with_name("agent.py")
_RC_FAILED = "/run/fenceline-rc-failed"
#: Records each command of ``rc_local`` that fails with an unchecked exit status. These do not count as failures: a
#: command ended by a signal or by shutdown; a command whose object already exists in the cluster's configuration
#: (Pacemaker's CRM_EX_EXISTS), as happens at every boot but the first; and a test that is merely false, as in a loop
#: that waits for something.
_RC_LOCAL_HEADER = f"""\
#!/bin/bash
asks='^(\\[|test |\\(\\(|let |[a-z]*grep |pidof |mountpoint |fuser |p?kill |killall )'
failed() {{
    local status=$?
    [[ $BASH_COMMAND =~ $asks && ( $status = 1 || $status = 32 ) ]] || [ $status = 108 ] || [ $status -gt 128 ] ||
        [ "$(systemctl is-system-running)" = stopping ] ||
        echo "${{BASH_COMMAND%%$'\\n'*}}: exit status $status" >>{_RC_FAILED}
}}
set -E
trap failed ERR
"""


def base_seed(
    topology: Topology, node: str, key: KeyPair, host_key: KeyPair, watched: Mapping[str, Any] = MappingProxyType({})
) -> Seed:
    """Return the seed of ``node`` before storage and cluster software add to it. ``watched`` adds agent settings."""
    seed = Seed()
    seed.add("/etc/hostname", node + "\n")
    seed.add("/etc/hosts", _hosts(topology))
    seed.add("/root/.ssh/authorized_keys", key.public + "\n", 0o600)
    seed.add("/etc/ssh/ssh_host_ed25519_key", host_key.private, 0o600)
    seed.add("/etc/ssh/ssh_host_ed25519_key.pub", host_key.public + "\n")
    seed.add("/usr/lib/fenceline/agent.py", _AGENT.read_text(), 0o755)
    if topology.stack.membership is not None:
        seed.add("/usr/lib/fenceline/membership.py", topology.stack.membership.read_text())
    seed.add("/etc/fenceline/agent.json", json.dumps({**_agent_settings(topology, node), **watched}))
    seed.setup += [f"hostname {node}", "chmod 700 /root /root/.ssh", _ALLOW_SERVICE_STARTS]
    # pvpanic reports a guest's panic to QEMU at once. UML does not need it.
    seed.setup.append("[ -e /dev/ubda ] || modprobe -q pvpanic-mmio")
    seed.setup += _address_lines(topology, node)
    seed.units += ["ssh.service", "fenceline-agent.service"]
    if topology.journal == "persistent":
        seed.add("/etc/systemd/journald.conf.d/persistent.conf", "[Journal]\nStorage=persistent\nSystemMaxUse=64M\n")
        # journald writes to memory until it is flushed.
        seed.units.append("systemd-journal-flush.service")
    return seed


def seed_rc_local(seed: Seed, lines: Sequence[str]) -> None:
    """Run the shell ``lines`` at the end of each boot. The agent reports the commands that fail."""
    if lines:
        seed.add("/etc/fenceline/rc.local", _RC_LOCAL_HEADER + "\n".join((*lines, "")))
        seed.late.append("bash /etc/fenceline/rc.local")


def _hosts(topology: Topology) -> str:
    # A cluster node's name resolves to its heartbeat address, as cluster software expects. Other names resolve to the
    # management address.
    lines = ["127.0.0.1 localhost"]
    for name in topology.nodes:
        role: NetworkRole = "heartbeat" if name in topology.service_nodes else "management"
        networks = [network for network in topology.networks_with(role) if network in topology.networks_of(name)]
        if networks:
            lines.append(f"{address(topology, name, networks[0])} {name}")
    return "\n".join(lines) + "\n"


def _address_lines(topology: Topology, node: str) -> list[str]:
    lines = ["ip link set lo up"]
    for network in topology.networks_of(node):
        node_address = address(topology, node, network)
        prefix = topology.networks[network].subnet.prefixlen
        device_name = device(topology, node, network)
        # Find the card by its MAC and rename it: UML names cards vecN, QEMU ethN, each in its own order.
        lines += [
            f'for card in /sys/class/net/*; do read -r is <$card/address; if [ "$is" = '
            f"{mac(topology, node, network)} ]; then name=${{card##*/}}; "
            f'[ "$name" = {device_name} ] || ip link set "$name" down name {device_name}; fi; done',
            f"ip link set {device_name} up",
            f"ip addr add {node_address}/{prefix} brd + dev {device_name}",
        ]
    return lines


def _machine_settings(service: Service) -> dict[str, Any]:
    """Return where the agent probes the virtual machine ``service``."""
    assert service.vip is not None
    return {"ip": str(service.vip.address), "port": service.port}


def _agent_settings(topology: Topology, node: str) -> dict:
    is_member = topology.nodes[node].role == "cluster"
    all_services = topology.services if node in topology.service_nodes else {}
    services = [service for service in all_services.values() if not is_virtual_machine(service)]
    return {
        "device": None,  # the agent finds the serial line of its driver
        "mountpoints": [resource.mountpoint for service in services for resource in service.filesystems],
        "addresses": [str(resource.address) for service in services for resource in service.vips],
        "ports": [application.port for service in services for application in service.daemons],
        "machines": {
            name: _machine_settings(service) for name, service in all_services.items() if is_virtual_machine(service)
        },
        "logs": [topology.stack.log_file] if is_member else [],
        "lines": _log_patterns(topology, node),
        "membership": {
            "kind": topology.stack.kind,
            "self": node,
            "nodes": list(topology.cluster_nodes),
            "instances": list(topology.services),
        }
        if is_member and topology.stack.membership is not None
        else None,
    }


def _log_patterns(topology: Topology, node: str) -> dict[str, tuple[str, str]]:
    """Return {event kind: (file, pattern)} for the log lines that the agent on ``node`` reports as events."""
    patterns = {}
    if topology.nodes[node].rc_local:
        patterns["rc.failed"] = (_RC_FAILED, r"(?P<command>.*): exit status (?P<status>\d+)")
    if topology.nodes[node].role == "cluster" and topology.stack.unclean_log:
        patterns["unclean"] = topology.stack.unclean_log
    if node in topology.service_nodes:
        operation_logs = {"start.begin": topology.stack.start_log, "stop.begin": topology.stack.stop_log}
        patterns |= {kind: pattern for kind, pattern in operation_logs.items() if pattern}
    return patterns


def seed_modprobe_stub(seed: Seed) -> None:
    """Replace modprobe with a stub that always succeeds.

    This is for a kernel that has all its features built in and no modules in the image. A missing feature then fails
    where it is used.
    """
    seed.add("/usr/local/sbin/modprobe", "#!/bin/sh\nexit 0\n", 0o755)

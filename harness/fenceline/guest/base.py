"""What every node of a topology gets, whatever its role: name, addresses, keys, the guest agent."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Any

from fenceline.guest.seed import Seed
from fenceline.guest.ssh import KeyPair
from fenceline.model.addressing import address, device, mac
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.model.topology import Topology

#: What the image was built in kept packages from starting their services; in a machine they may, as anywhere.
_NO_CHROOT = ("rm -f /usr/sbin/policy-rc.d; [ ! -e /usr/sbin/start-stop-daemon.REAL ] || "
              "mv -f /usr/sbin/start-stop-daemon.REAL /usr/sbin/start-stop-daemon")
_AGENT = Path(__file__).with_name("agent.py")
_RC_FAILED = "/run/fenceline-rc-failed"
#: Tells each command of ``rc_local`` that ended with another status than 0, where nothing asked for it. These did not
#: fail: one that a signal ended, or the machine's shutdown; one that found what it was to make in the cluster's
#: configuration already (Pacemaker's CRM_EX_EXISTS), as it does at every boot but the first; and a question that was
#: answered with no, as in a loop that waits for something.
_RC_HEAD = f"""\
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


def base_seed(topology: Topology, node: str, key: KeyPair, host_key: KeyPair,
              watched: Mapping[str, Any] = MappingProxyType({})) -> Seed:
    """The seed of ``node`` before storage and cluster software add theirs; ``watched``: further settings of its
    agent."""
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
    seed.setup += [f"hostname {node}", "chmod 700 /root /root/.ssh", _NO_CHROOT]
    # a panic of the guest's own becomes known to QEMU at once; UML has no need of it
    seed.setup.append("[ -e /dev/ubda ] || modprobe -q pvpanic-mmio")
    seed.setup += _address_lines(topology, node)
    seed.units += ["ssh.service", "fenceline-agent.service"]
    if topology.journal == "persistent":
        seed.add("/etc/systemd/journald.conf.d/persistent.conf", "[Journal]\nStorage=persistent\nSystemMaxUse=64M\n")
        # until it is told to, journald writes to memory
        seed.units.append("systemd-journal-flush.service")
    return seed


def seed_rc_local(seed: Seed, lines: Sequence[str]) -> None:
    """Has the shell ``lines`` run at the end of each boot; the agent tells which of their commands failed."""
    if lines:
        seed.add("/etc/fenceline/rc.local", _RC_HEAD + "\n".join((*lines, "")))
        seed.late.append("bash /etc/fenceline/rc.local")


def _hosts(topology: Topology) -> str:
    # a node's name means its heartbeat address, as cluster software expects; others their management address
    lines = ["127.0.0.1 localhost"]
    for name in topology.nodes:
        role = "heartbeat" if name in topology.service_nodes else "management"
        networks = [n for n in topology.networks_with(role) if n in topology.networks_of(name)]
        if networks:
            lines.append(f"{address(topology, name, networks[0])} {name}")
    return "\n".join(lines) + "\n"


def _address_lines(topology: Topology, node: str) -> list[str]:
    lines = ["ip link set lo up"]
    for network in topology.networks_of(node):
        own = address(topology, node, network)
        prefix = topology.networks[network].subnet.prefixlen
        wanted = device(topology, node, network)
        # found by its MAC and renamed: UML calls its cards vecN, QEMU ethN, in an order of their own
        lines += [f'for card in /sys/class/net/*; do read -r is <$card/address; if [ "$is" = '
                  f'{mac(topology, node, network)} ]; then name=${{card##*/}}; '
                  f'[ "$name" = {wanted} ] || ip link set "$name" down name {wanted}; fi; done',
                  f"ip link set {wanted} up",
                  f"ip addr add {own}/{prefix} brd + dev {wanted}"]
    return lines


def _agent_settings(topology: Topology, node: str) -> dict:
    is_member = topology.nodes[node].role == "cluster"
    every = topology.services if node in topology.service_nodes else {}
    services = [service for service in every.values() if not is_virtual_machine(service)]
    return {
        "device": None,  # the agent finds the serial line of its driver
        "mountpoints": [part.mountpoint for service in services for part in service.filesystems],
        "addresses": [str(part.address) for service in services for part in service.vips],
        "ports": [daemon.port for service in services for daemon in service.daemons],
        "machines": {name: {"ip": str(service.vip.address), "port": service.port}
                     for name, service in every.items() if is_virtual_machine(service)},
        "logs": [topology.stack.log_file] if is_member else [],
        "lines": _told_lines(topology, node),
        "membership": {"kind": topology.stack.kind, "self": node, "nodes": list(topology.cluster_nodes),
                       "instances": list(topology.services)}
        if is_member and topology.stack.membership is not None else None,
    }


def _told_lines(topology: Topology, node: str) -> dict[str, tuple[str, str]]:
    """{kind of event: (file, pattern)} of the lines that the agent on ``node`` tells as such."""
    found = {}
    if topology.nodes[node].rc_local:
        found["rc.failed"] = (_RC_FAILED, r"(?P<command>.*): exit status (?P<status>\d+)")
    if topology.nodes[node].role == "cluster" and topology.stack.unclean_log:
        found["unclean"] = topology.stack.unclean_log
    if node in topology.service_nodes:
        begins = {"start.begin": topology.stack.start_log, "stop.begin": topology.stack.stop_log}
        found |= {kind: where for kind, where in begins.items() if where}
    return found


def seed_built_in(seed: Seed) -> None:
    """For a kernel of which the image has no modules, so that its modprobe finds none: what the kernel has is built in;
    what it has not, whoever wants to use it misses."""
    seed.add("/usr/local/sbin/modprobe", "#!/bin/sh\nexit 0\n", 0o755)

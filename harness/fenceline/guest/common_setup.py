"""The setup that every node gets, whatever its role: host name, addresses, SSH keys and the guest agent.

The files and boot commands go on the node's ``SeedDisk``, a configuration disk like cloud-init's. The guest agent
(``agent.py``) reports the node's mounts, addresses, ports and quorum to the host.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address
from pathlib import Path
from types import MappingProxyType
from typing import Any

from fenceline.guest import lock_holder
from fenceline.guest.bond import LOAD_DRIVER, bond_commands, bond_of
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import KeyPair
from fenceline.model.addressing import address, device, interface_commands, mac, name_server_address
from fenceline.model.service import Daemon, Service
from fenceline.model.stack_protocols import ConfiguresMembership
from fenceline.model.topology import Topology
from fenceline.model.virtual_machines import is_virtual_machine

#: The image build keeps packages from starting their services. In a running machine they may do so.
_ALLOW_SERVICE_STARTS = (
    "rm -f /usr/sbin/policy-rc.d; [ ! -e /usr/sbin/start-stop-daemon.REAL ] || "
    "mv -f /usr/sbin/start-stop-daemon.REAL /usr/sbin/start-stop-daemon"
)
AGENT = Path(__file__).with_name("agent.py")
_LOG_SIZES_FILE = "/run/fenceline-log-sizes"
_RC_FAILED = "/run/fenceline-rc-failed"
#: Records each command of the topology's ``rc_local`` that fails with an unchecked exit status. These do not count as
#: failures: a command ended by a signal (status above 128) or by shutdown; a command whose object already exists in the
#: CIB (108, Pacemaker's CRM_EX_EXISTS), as happens at every boot but the first; and a test command (the pattern
#: ``asks``) that is merely false (status 1, or 32 from mountpoint), as in a loop that waits for something.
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
#: The command hostname refuses an underscore, and systemd removes it. The kernel and the cluster software accept it.
_HOSTNAME_UNIT = "fenceline-hostname.service"
_HOSTNAME_UNIT_TEXT = """\
[Unit]
DefaultDependencies=no
Before=sysinit.target systemd-journald.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'echo {node} >/proc/sys/kernel/hostname'
"""


def create_seed_disk(
    topology: Topology,
    node: str,
    login_key: KeyPair,
    host_key: KeyPair,
    extra_agent_settings: Mapping[str, Any] = MappingProxyType({}),
) -> SeedDisk:
    """Return the seed disk of ``node``, before storage and cluster software add their files.

    Args:
        login_key: The SSH key with which the harness logs in as root.
        host_key: The node's SSH host key.
        extra_agent_settings: Merged into the guest agent's configuration.
    """
    seed = SeedDisk()
    seed.add("/etc/hostname", node + "\n")
    seed.add("/etc/hosts", etc_hosts(topology))
    seed.add("/root/.ssh/authorized_keys", login_key.public + "\n", 0o600)
    seed.add("/etc/ssh/ssh_host_ed25519_key", host_key.private, 0o600)
    seed.add("/etc/ssh/ssh_host_ed25519_key.pub", host_key.public + "\n")
    if "_" in node:
        seed.add(f"/etc/systemd/system/{_HOSTNAME_UNIT}", _HOSTNAME_UNIT_TEXT.format(node=node))
        seed.units.append(_HOSTNAME_UNIT)
    else:
        seed.setup.append(f"hostname {node}")
    seed.setup += ["chmod 700 /root /root/.ssh", _ALLOW_SERVICE_STARTS]
    # pvpanic reports a guest's panic to QEMU at once. User-Mode Linux, whose root disk is /dev/ubda, does not need it.
    seed.setup.append("[ -e /dev/ubda ] || modprobe -q pvpanic-mmio")
    seed.setup += _network_commands(topology, node)
    if topology.names == "dns" and not topology.is_blank:
        seed.setup += _name_server_commands(topology)
    seed.units.append("ssh.service")
    add_agent(topology, node, seed, extra_agent_settings)
    # The agent reads the journal from the kernel log, which needs no further process.
    seed.add("/etc/systemd/journald.conf.d/forward.conf", "[Journal]\nForwardToKMsg=yes\nMaxLevelKMsg=info\n")
    if topology.journal == "persistent":
        seed.add("/etc/systemd/journald.conf.d/persistent.conf", "[Journal]\nStorage=persistent\nSystemMaxUse=64M\n")
        # journald writes to memory until it is flushed.
        seed.units.append("systemd-journal-flush.service")
    return seed


def add_agent(topology: Topology, node: str, seed: SeedDisk, extra_settings: Mapping[str, Any]) -> None:
    """Add the guest agent of ``node`` to ``seed``, with ``extra_settings`` merged into its configuration."""
    seed.add("/usr/lib/fenceline/agent.py", AGENT.read_text(), 0o755)
    if topology.stack.membership is not None:
        seed.add("/usr/lib/fenceline/membership.py", topology.stack.membership.read_text())
    seed.add("/etc/fenceline/agent.json", json.dumps({**agent_settings(topology, node), **extra_settings}))
    seed.units.append("fenceline-agent.service")
    # The agent starts at the same time as the cluster software, and must know where this boot's lines begin.
    seed.setup.append(f"wc -c /dev/null {shlex.join(_log_files(topology, node))} >{_LOG_SIZES_FILE} 2>/dev/null || :")


def add_usual_boot(seed: SeedDisk) -> None:
    """Apply what /etc says about a boot: files, modules, kernel settings, fstab, and units."""
    seed.late += [
        "for f in /etc/tmpfiles.d/*.conf; do [ ! -e $f ] || systemd-tmpfiles --create --boot $f; done",
        "modprobe -qa $(grep -hs '^[a-z]' /etc/modules /etc/modules-load.d/*.conf) 2>/dev/null",
        "sysctl -qep /etc/sysctl.d/*.conf /etc/sysctl.conf",
        # The image has no generator for fstab. As in systemd.mount(5), the boot requires each local file system that
        # lacks nofail, and goes on without the others.
        "mount -a -t nonfs,nfs4,cifs,ceph,glusterfs,gfs2,ocfs2 -O no_netdev,nonofail,nox-systemd.automount || "
        "{ echo 'an entry of /etc/fstab has failed, which stops the boot; correct it or add nofail'; exit 1; }",
        "mount -a; ! grep -qsw swap /etc/fstab || swapon -a",
        # There is no generator for /etc/rc.local either. Its unit does nothing without that file.
        "systemctl start --no-block multi-user.target rc-local.service",
    ]


def add_rc_local(seed: SeedDisk, lines: Sequence[str]) -> None:
    """Run the shell ``lines`` at the end of each boot. The agent reports the commands that fail."""
    if lines:
        seed.add("/etc/fenceline/rc.local", _RC_LOCAL_HEADER + "\n".join((*lines, "")))
        seed.late.append("bash /etc/fenceline/rc.local")


def host_addresses(topology: Topology) -> dict[str, IPv4Address]:
    """Return the address of each machine's name."""
    # A cluster node's name resolves to its heartbeat address, as cluster software expects. Other names resolve to the
    # management address.
    addresses = {}
    for name in topology.nodes:
        heartbeat_networks = topology.networks_with("heartbeat") or topology.stack.heartbeat_networks(topology)
        heartbeat_networks = heartbeat_networks or topology.networks_with("service")
        candidates = heartbeat_networks if name in topology.service_nodes else topology.networks_with("management")
        networks = [network for network in candidates if network in topology.networks_of(name)]
        if networks:
            addresses[name] = address(topology, name, networks[0])
    return addresses


def etc_hosts(topology: Topology) -> str:
    """Return the text of /etc/hosts. Its first line is that of localhost."""
    return "127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in host_addresses(topology).items())


def _name_server_commands(topology: Topology) -> list[str]:
    """Return the commands that take Fenceline's lines out of /etc/hosts, and name the name server."""
    deletions = ";".join(f"/^{line}$/d" for line in etc_hosts(topology).splitlines()[1:])
    resolver = f"rm -f /etc/resolv.conf; echo nameserver {name_server_address(topology)} >/etc/resolv.conf"
    return [f"sed -i '{deletions}' /etc/hosts", resolver]


def late_network_file(network: str) -> str:
    """Return the file with the seconds by which ``network`` is late in the next boot."""
    return f"/var/lib/fenceline/late-{network}"


def _network_commands(topology: Topology, node: str) -> list[str]:
    lines = ["ip link set lo up"]
    # A kernel with a built-in bonding driver creates bond0, and the topology may give that name to a card.
    networks = topology.networks_of(node)
    if any(bond_of(topology, node, network) or device(topology, node, network) == "bond0" for network in networks):
        lines.append(LOAD_DRIVER)
    # On QEMU the cards start as eth0, eth1, ..., and the topology may give one of these names to another card.
    if any(re.fullmatch(rf"eth(?!{index}$)\d+", device(topology, node, name)) for index, name in enumerate(networks)):
        lines.append("for card in /sys/class/net/eth*; do ip link set ${card##*/} name was${card##*/} || :; done")
    for network in topology.networks_of(node):
        node_address = address(topology, node, network)
        prefix = topology.networks[network].subnet.prefixlen
        device_name = device(topology, node, network)
        # Find the card by its MAC and rename it: UML names cards vecN, QEMU ethN, each in its own order.
        lines += [
            f'for card in /sys/class/net/*; do read -r is <$card/address; if [ "$is" = '
            f"{mac(topology, node, network)} ]; then name=${{card##*/}}; "
            f'[ "$name" = {device_name} ] || ip link set "$name" down name {device_name}; fi; done',
            *(bond_commands(topology, node, network, bond) if (bond := bond_of(topology, node, network)) else ()),
        ]
        bring_up = [f"ip link set {device_name} up", f"ip addr add {node_address}/{prefix} brd + dev {device_name}"]
        if topology.networks[network].subnet6:
            bring_up.append("modprobe ipv6")
        bring_up += [f"ip {command}" for command in interface_commands(topology, network, node_address, device_name)]
        late = late_network_file(network)
        lines += [
            f"if [ -e {late} ]; then read -r delay <{late}; rm {late}",
            f"(sleep $delay; {'; '.join(bring_up)}) </dev/null >/dev/null 2>&1 &",
            "else",
            *bring_up,
            "fi",
        ]
    return lines


def _virtual_machine_settings(service: Service) -> dict[str, Any]:
    """Return the address and port that the agent reports while the virtual machine ``service`` runs on its node."""
    assert service.vip is not None
    return {"ip": str(service.vip.address), "port": service.port}


def _programs_by_port(services: Sequence[Service]) -> dict[str, list[str]]:
    """Return the process names of the applications, for the ports on which loopback may hold an unrelated program.

    Any listener counts on the other ports. A name that was guessed from an agent may be wrong, and an application that
    no client connects to may listen only on loopback, even through a proxy such as Docker's.
    """
    names: dict[str, list[str]] = {}
    uncertain = set()
    for service in services:
        for application in service.daemons:
            names.setdefault(str(application.port), []).append(application.process_name)
            is_name_known = isinstance(application, Daemon) or application.process is not None
            is_for_clients = service.has_address and application.port == service.port
            if not (is_name_known and is_for_clients):
                uncertain.add(str(application.port))
    return {port: programs for port, programs in names.items() if port not in uncertain}


def agent_settings(topology: Topology, node: str) -> dict:
    """Return the configuration of the guest agent on ``node``. The keys are described in ``agent.py``."""
    is_member = topology.nodes[node].role == "cluster"
    log_format = topology.stack.log_format
    all_services = topology.services if node in topology.service_nodes else {}
    services = [service for service in all_services.values() if not is_virtual_machine(service)]
    return {
        "device": None,  # the agent finds the serial line of its driver
        "mountpoints": [resource.mountpoint for service in services for resource in service.filesystems],
        "addresses": [str(resource.address) for service in services for resource in service.vips],
        "ports": [application.port for service in services for application in service.daemons],
        "programs": _programs_by_port(services),
        "machines": {
            name: _virtual_machine_settings(service)
            for name, service in all_services.items()
            if is_virtual_machine(service)
        },
        "logs": {
            "files": _log_files(topology, node),
            "kernel": True,
            **({"journal": True} if topology.has_cloud_image(node) else {}),
            "omitted": log_format.omitted,
            "saved_files": dict(log_format.saved_files) if is_member else {},
        },
        "lines": _log_patterns(topology, node),
        "membership": {
            "kind": topology.stack.kind,
            "self": node,
            "nodes": list(topology.cluster_nodes),
            **(
                topology.stack.membership_settings(topology) if isinstance(topology.stack, ConfiguresMembership) else {}
            ),
        }
        if is_member and topology.stack.membership is not None
        else None,
    } | ({"leader": topology.stack.leader_command} if is_member and topology.stack.leader_command else {})


def _log_files(topology: Topology, node: str) -> list[str]:
    return list(topology.stack.log_format.files) if node in topology.service_nodes else []


def _log_patterns(topology: Topology, node: str) -> dict[str, tuple[str, str]]:
    """Return {event kind: (file, pattern)} for the log lines that the agent on ``node`` reports as events."""
    patterns = {}
    if topology.nodes[node].rc_local:
        patterns["rc.failed"] = (_RC_FAILED, r"(?P<command>.*): exit status (?P<status>\d+)")
    if any(service.nfs_client and service.nfs_client.node == node for service in topology.services.values()):
        patterns["nfs.lock"] = (lock_holder.REPORT_FILE, lock_holder.REPORT_PATTERN)
    stack, stack_logs = topology.stack, {}
    if topology.nodes[node].role == "cluster":
        stack_logs = {"unclean": stack.unclean_log, "fenced": stack.fenced_log, "monitor.failed": stack.failure_log}
    if node in topology.service_nodes:
        stack_logs |= {"start.begin": stack.start_log, "stop.begin": stack.stop_log}
    return patterns | {kind: pattern for kind, pattern in stack_logs.items() if pattern}


def add_modprobe_stub(seed: SeedDisk) -> None:
    """Replace modprobe with a stub that always succeeds.

    This is for a kernel that has all its features built in and no modules in the image. A missing feature then fails
    where it is used.
    """
    seed.add("/usr/local/sbin/modprobe", "#!/bin/sh\nexit 0\n", 0o755)

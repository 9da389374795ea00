"""Pacemaker on Corosync behind the stack protocol."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Mapping
from xml.etree import ElementTree as ET

from fenceline.core.key_derivation import derive_bytes
from fenceline.core.errors import CommandFailed, FencelineError, UnreadableOutput
from fenceline.daemons.seeding import seed_daemon
from fenceline.guest.seed import Seed
from fenceline.guest.ssh import Session
from fenceline.model.fencing import SBD
from fenceline.model.storage import scsi_storage_kind
from fenceline.model.topology import Topology
from fenceline.stacks.base import SessionStack
from fenceline.stacks.pacemaker import crm_mon, dlm, own, sbd
from fenceline.stacks.pacemaker.cib import cib_xml
from fenceline.stacks.pacemaker.corosync import AUTHKEY_BYTES, corosync_conf
from fenceline.stacks.pacemaker.remote import seed_authkey, seed_remote
from fenceline.stacks.state import ClusterState

#: crm_resource's exit status where it is to choose one, and finds several (CRM_EX_MULTIPLE of crm_exit_t).
_SEVERAL = 109
LOGS = ("/var/log/corosync/corosync.log", "/var/log/pacemaker/pacemaker.log")
_IS_NEW = "/run/fenceline-new-member"
#: Only while a cluster is built, and for half a minute at most. With Pacemaker's messages waiting for their first
#: membership Corosync spins, for seconds on one CPU; whoever is DC then before his own attribute manager is there, as
#: our short dc-deadtime lets him, leaves for good (Pacemaker 2.1.5). The words are those of exec/vsf_quorum.c in
#: Corosync; to ask corosync-quorumtool again and again cost more than all else that a node did meanwhile.
_AWAIT_FIRST_QUORUM = (f"[ ! -e {_IS_NEW} ] || timeout 30 bash -c 'grep -qm1 \"is within the primary component\" "
                       f"< <(exec tail --pid=$$ -n +1 -F {LOGS[0]} 2>/dev/null)' || true")
#: Only then too. Pacemaker starts its daemons at once, and those that find no CIB manager sleep for a second. On one
#: CPU it always comes too late, as it has the schema to read: so it goes before all others, until it listens. The words
#: are those of pacemakerd's start_child and of the CIB manager's main, in Pacemaker 2.1 and 3.0.
_CIB_MANAGER_FIRST = f"""\
: >>{LOGS[1]}  # for a file that is not there, tail looks once a second
exec < <(exec tail --pid=$$ -n 0 -F {LOGS[1]} 2>/dev/null)
forked='Forked (child|process) ([0-9]+) .*pacemaker-based'
until [[ $line =~ $forked ]]; do read -r line || exit; done
pid=${{BASH_REMATCH[2]}}
trap 'renice 0 -p $pid' EXIT
renice -20 -p $pid
while read -r line && [[ $line != *'CIB manager successfully started'* ]]; do :; done
"""
_FIRST = "/etc/fenceline/cib-manager-first"


class PacemakerStack(SessionStack):
    """Configures, watches and commands the cluster of ``topology`` through ``sessions`` (one per node)."""

    name = "pacemaker"
    logs = LOGS

    def __init__(self, topology: Topology, sessions: Mapping[str, Session], bmc_password: str,
                 is_reachable: Callable[[str], bool], slowdown: float = 1.0) -> None:
        super().__init__(topology, sessions, is_reachable, slowdown)
        self._bmc_password = bmc_password
        self._authkey = derive_bytes(bmc_password, "corosync", AUTHKEY_BYTES // 2).hex()
        self._remote_authkey = derive_bytes(bmc_password, "pacemaker-remote", AUTHKEY_BYTES).hex()

    def seed_member(self, node: str, seed: Seed) -> None:
        """Makes the node of ``seed`` a member that starts its cluster software at every boot."""
        its = own.text(self.topology, own.COROSYNC, self._bmc_password) if self.topology.stack.config else None
        conf = its or corosync_conf(self.topology)
        seed.add("/etc/corosync/corosync.conf", conf)
        seed.add("/etc/corosync/authkey", self._authkey, 0o400)
        seed_authkey(self.topology, self._remote_authkey, seed)
        seed.add("/etc/fenceline/cib.xml", self._cib(), 0o600)
        for name, service in self.topology.services.items():
            seed_daemon(seed, name, service)
            seed.setup += [f"mkdir -p {part.mountpoint}" for part in service.group if part.kind == "filesystem"]
        if self.topology.cluster_mountpoints:
            dlm.seed_lock_manager(self.topology, seed)
        if self.topology.stack.config:
            own.seed_files(self.topology, seed, self._bmc_password)
        # only where there is none: a rebooted node keeps what the cluster has decided since
        seed.setup += ["mkdir -p /var/log/corosync /var/log/pacemaker /var/lib/nginx /var/log/nginx",
                       "C=/var/lib/pacemaker/cib; [ -e $C/cib.xml ] || "
                       "{ install -o hacluster -g haclient -m 600 /etc/fenceline/cib.xml $C/cib.xml; "
                       f": >{_IS_NEW}; }}"]
        if SBD in self.topology.fencing.devices:
            sbd.seed_member(self.topology, node, seed)
        elif self.topology.stack.start == "boot":
            seed.units.append("corosync.service")
        if self.topology.stack.start == "never":
            return
        if self.topology.stack.quorum.policy == "qdevice":
            seed.late.append("systemctl start corosync-qdevice.service")
        if self.topology.stack.quorum.wait_for_all and LOGS[0] in conf:
            seed.add(_FIRST, _CIB_MANAGER_FIRST)
            seed.late += [f"[ ! -e {_IS_NEW} ] || timeout 60 nice -n -20 bash {_FIRST} >/dev/null &",
                          _AWAIT_FIRST_QUORUM]
        # Pacemaker finds its disk at the first try only if the login is done: late
        seed.late.append("systemctl start pacemaker.service")

    def _cib(self) -> str:
        """The cluster's own configuration, or one of the topology.

        Raises:
            FencelineError: the topology names a folder for it, and it is not there.
        """
        if not self.topology.stack.config:
            return cib_xml(self.topology, self._bmc_password)
        told = own.text(self.topology, own.CIB, self._bmc_password)
        if told is None:
            raise FencelineError(f"there is no {own.CIB} in {self.topology.stack.config}, which stack.config names")
        return told

    def seed_helper(self, node: str, seed: Seed) -> None:
        """Makes the node of ``seed`` a remote node, the quorum device's server or the keeper of SBD's disks, if that is
        its role."""
        topology = self.topology
        if SBD in topology.fencing.devices and node == scsi_storage_kind().host(topology):
            sbd.seed_storage(topology, seed)
        if topology.nodes[node].role == "remote":
            seed_remote(topology, self._remote_authkey, seed)
        if topology.nodes[node].role != "quorum-device":
            return
        # TLS off: no certificates, see corosync.py
        seed.add("/etc/default/corosync-qnetd", 'COROSYNC_QNETD_OPTIONS="-s off"\n')
        seed.units.append("corosync-qnetd.service")

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """The cluster as ``node`` sees it, or the first member that answers, is online itself and has quorum: one whose
        Pacemaker has just started knows of nobody, one that was cut off tells of itself alone. Where none is so, the
        first that is online. ``within`` seconds each, more where machines are emulated.

        Raises:
            ClusterError: no member answers.
            ClusterSilent: likewise, though they can be reached.
        """
        failed, told = {}, []
        for name in [node] if node else self.topology.cluster_nodes:
            if not self._is_reachable(name):
                continue
            try:
                state = own.named(self.topology, crm_mon.parse(name, self._bounded(name, crm_mon.COMMAND, within)))
            except FencelineError as error:
                failed[name] = error
                continue
            if node or (state.quorate and name in state.online()):
                return state
            told.append(state)
        if told:
            return next((state for state in told if state.seen_by in state.online()), told[0])
        raise self._silence("no member tells the cluster's state", failed)

    def move(self, service: str, target: str | None) -> None:
        """Clean relocation by the cluster's own command; to ``target`` or away from where it is."""
        where = ["--node", target] if target else []
        move = ["crm_resource", "--move", "--resource", self._id(service), *where]
        try:
            self.command(move)
        except CommandFailed as error:
            if error.status != _SEVERAL:
                raise
            # a live migration has not quite ended: it is active in two places
            self.command(["crm_resource", "--wait", "--timeout", "30s"])
            self.command(move)

    def ban(self, service: str, node: str) -> None:
        """Forbids ``service`` to run on ``node``; ``clear_moves`` allows it again."""
        self.command(["crm_resource", "--ban", "--resource", self._id(service), "--node", node])

    def clear_moves(self, service: str) -> None:
        """Takes the constraints of ``move`` away again. crm_resource takes those, too, that somebody had left in the
        cluster's own configuration: they are put back."""
        self.command(["crm_resource", "--clear", "--resource", self._id(service)])
        for left in sorted(_moves_in(self._cib(), self._id(service))):
            self.command(["cibadmin", "--modify", "--allow-create", "--scope", "constraints", "--xml-text", left])

    def has_moves(self, service: str) -> bool:
        """Whether a constraint of ``move`` is in force for ``service`` that its own configuration had not."""
        name = self._id(service)
        out = self.command(["cibadmin", "--query", "--scope", "constraints"])
        return _moves_in(out, name) != _moves_in(self._cib(), name)

    def switch_service(self, service: str, on: bool) -> None:
        """Has the cluster stop ``service`` and keep it stopped, or start it again."""
        what = ["--delete-parameter", "target-role"] if on else [
            "--set-parameter", "target-role", "--parameter-value", "Stopped"]
        self.command(["crm_resource", "--resource", self._id(service), "--meta", *what])

    def is_switched_off(self, service: str) -> bool:
        """Whether the cluster is told to keep ``service`` stopped."""
        query = shlex.join(["crm_resource", "--resource", self._id(service), "--meta", "--get-parameter",
                            "target-role"])
        return "Stopped" in self.command(["sh", "-c", f"{query} 2>/dev/null || true"])

    def _id(self, service: str) -> str:
        return own.resource_id(self.topology, service)

    def standby(self, node: str, on: bool) -> None:
        """Puts ``node`` into standby, or back."""
        self.command(["crm_attribute", "--node", node, "--name", "standby", "--update", "on" if on else "off"])

    def node_maintenance(self, node: str, on: bool) -> None:
        """Has the cluster leave alone whatever runs on ``node``, or take it up again."""
        self.command(["crm_attribute", "--node", node, "--name", "maintenance", *(
            ["--update", "true"] if on else ["--delete"])])

    def start_daemon(self, node: str, daemon: str) -> None:
        """Pacemaker's daemons are one unit, which has ended with corosync."""
        self._sessions[node].run(["systemctl", "start", "corosync.service", "pacemaker.service"], within=60)

    def property(self, name: str, node: str | None = None) -> str | None:
        """The cluster property ``name`` as the configuration has it, or ``node``'s own copy of it; None where it has
        not."""
        local = ["--local"] if node else []
        out = self.command(["cibadmin", "--query", *local, "--scope", "crm_config"], node)
        return _property_in(out, name)

    def original_property(self, name: str) -> str | None:
        """The cluster property ``name`` as the cluster was given it; None where it was not."""
        return _property_in(self._cib().partition("<crm_config")[2].partition("</crm_config>")[0], name)

    def set_property(self, name: str, value: str) -> None:
        """Sets the cluster property ``name``."""
        self.command(["crm_attribute", "--type", "crm_config", "--name", name, "--update", value])

    def delete_property(self, name: str) -> None:
        """Takes the cluster property ``name`` out of the configuration."""
        self.command(["crm_attribute", "--type", "crm_config", "--name", name, "--delete"])

    def cleanup(self) -> None:
        """Forgets failed actions and the fence history, so that the next scenario sees its own only."""
        self.command(["crm_resource", "--cleanup"])

    def epoch(self) -> int:
        """The CIB's: each change of the configuration adds one."""
        out = self.command(["cibadmin", "--query"])
        match = re.search(r'<cib [^>]*\bepoch="(\d+)"', out)
        if match is None:
            raise UnreadableOutput(f"cibadmin printed no epoch: {out[:80]!r}")
        return int(match[1])


def _moves_in(xml: str, resource: str) -> frozenset[str]:
    """The constraints in ``xml`` that ``crm_resource --move`` or ``--ban`` made of ``resource``, each as XML."""
    names = (f"cli-prefer-{resource}", f"cli-ban-{resource}-on-")
    return frozenset(ET.canonicalize(ET.tostring(one), strip_text=True)
                     for one in ET.fromstring(xml).iter("rsc_location")
                     if one.get("id") == names[0] or one.get("id", "").startswith(names[1]))


def _property_in(crm_config: str, name: str) -> str | None:
    match = re.search(rf'<nvpair [^>]*name="{re.escape(name)}"[^>]*>', crm_config)
    value = match and re.search(r'value="([^"]*)"', match[0])
    return value[1] if value else None

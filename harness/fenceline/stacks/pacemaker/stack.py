"""The ``Stack`` implementation for Pacemaker on Corosync."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Mapping
from xml.etree import ElementTree as ET

from fenceline.applications.seeding import seed_daemon
from fenceline.core.errors import CommandFailed, FailoverUnknown, FencelineError, UnreadableOutput
from fenceline.core.key_derivation import derive_bytes
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import Session
from fenceline.model.fencing import SBD
from fenceline.model.storage import scsi_storage_kind
from fenceline.model.topology import Topology
from fenceline.stacks import own_files
from fenceline.stacks.base import SessionStack
from fenceline.stacks.pacemaker import crm_mon, dlm, redundancy, sbd, service_names, simulation
from fenceline.stacks.pacemaker.cib import cib_xml
from fenceline.stacks.pacemaker.corosync import AUTHKEY_BYTES, corosync_conf
from fenceline.stacks.pacemaker.logs import COROSYNC_LOG, PACEMAKER_LOG
from fenceline.stacks.pacemaker.remote import seed_authkey, seed_remote
from fenceline.stacks.pacemaker.settings import settings_of
from fenceline.stacks.state import ClusterState

#: crm_resource's exit status when it needs one active node and finds several (crm_exit_t).
_CRM_EX_MULTIPLE = 109
_NEW_MEMBER_FLAG = "/run/fenceline-new-member"
#: On the first boot, wait up to 30 s for quorum before Pacemaker starts. Otherwise Corosync spins for seconds on a
#: single CPU while Pacemaker's messages wait for the first membership. With a short dc-deadtime a node can then
#: become DC before its attribute manager runs, and it exits for good (Pacemaker 2.1.5). The log text comes from
#: Corosync's exec/vsf_quorum.c. Polling corosync-quorumtool instead would cost more CPU than everything else on the
#: node.
_AWAIT_FIRST_QUORUM = (
    f'[ ! -e {_NEW_MEMBER_FLAG} ] || timeout 30 bash -c \'grep -qm1 "{{pattern}}" '
    f"< <(exec tail --pid=$$ -n +1 -F {COROSYNC_LOG} 2>/dev/null)' || true"
)
#: On the first boot, give the CIB manager top priority until it listens. Pacemaker starts its daemons together, and
#: those that find no CIB manager sleep for a second. On a single CPU the CIB manager is always late, because it must
#: read the schema. The log texts come from pacemakerd's start_child and the CIB manager's main, in Pacemaker 2.1 and
#: 3.0.
_CIB_MANAGER_FIRST = f"""\
: >>{PACEMAKER_LOG}  # for a file that is not there, tail looks once a second
exec < <(exec tail --pid=$$ -n 0 -F {PACEMAKER_LOG} 2>/dev/null)
forked='Forked (child|process) ([0-9]+) .*pacemaker-based'
until [[ $line =~ $forked ]]; do read -r line || exit; done
pid=${{BASH_REMATCH[2]}}
trap 'renice 0 -p $pid' EXIT
renice -20 -p $pid
while read -r line && [[ $line != *'CIB manager successfully started'* ]]; do :; done
"""
#: While a membership forms, Corosync's main thread spins if a client's message waits. On a server, knet's threads carry
#: the token on other CPUs meanwhile. With one CPU they must preempt it, or a node that joins gets a member fenced.
_KNET_FIRST = """\
[Service]
ExecStartPost=-/bin/sh -c '! chrt -p $MAINPID | grep -q SCHED_RR || chrt --rr -p 98 $MAINPID >/dev/null'
"""
_CIB_MANAGER_FIRST_PATH = "/etc/fenceline/cib-manager-first"


class PacemakerStack(SessionStack):
    """Configures, queries and controls a Pacemaker cluster over SSH."""

    name = "pacemaker"
    logs = (COROSYNC_LOG, PACEMAKER_LOG)

    def __init__(
        self,
        topology: Topology,
        sessions: Mapping[str, Session],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> None:
        super().__init__(topology, sessions, is_reachable)
        self._bmc_password = bmc_password
        self._moved: set[str] = set()  # the services that ``move`` has moved and ``clear_moves`` has not cleared
        self._authkey = derive_bytes(bmc_password, "corosync", AUTHKEY_BYTES // 2).hex()
        self._remote_authkey = derive_bytes(bmc_password, "pacemaker-remote", AUTHKEY_BYTES).hex()
        # The last simulation's input and result. A cluster that does not recover is polled for minutes.
        self._simulated: tuple[str, dict[str, str]] | None = None
        self._obstacles: dict[str, str] = {}
        self._version = crm_mon.CURRENT

    def seed_machine(self, node: str, seed: SeedDisk) -> None:
        if not self.topology.has_cloud_image(node):
            seed.add("/etc/systemd/system/corosync.service.d/fenceline.conf", _KNET_FIRST)

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a cluster member that starts the stack at every boot."""
        self.seed_machine(node, seed)
        custom_conf = own_files.read_file(self.topology, own_files.COROSYNC, self._bmc_password)
        conf = custom_conf or corosync_conf(self.topology)
        seed.add("/etc/corosync/corosync.conf", conf)
        seed.add("/etc/corosync/authkey", self._authkey, 0o400)
        seed_authkey(self.topology, self._remote_authkey, seed)
        seed.add("/etc/fenceline/cib.xml", self._cib(), 0o600)
        for name, service in self.topology.services.items():
            seed_daemon(seed, self.topology, name)
            seed.setup += [f"mkdir -p {shlex.quote(resource.mountpoint)}" for resource in service.filesystems]
        if self.topology.cluster_mountpoints:
            dlm.seed_lock_manager(self.topology, seed)
        # Install the CIB only if there is none, so that a rebooted node keeps the cluster's later changes.
        seed.setup += [
            "mkdir -p /var/log/corosync /var/log/pacemaker /var/lib/nginx /var/log/nginx",
            "C=/var/lib/pacemaker/cib; [ -e $C/cib.xml ] || "
            "{ install -o hacluster -g haclient -m 600 /etc/fenceline/cib.xml $C/cib.xml; "
            f": >{_NEW_MEMBER_FLAG}; }}",
        ]
        if SBD in self.topology.fencing.devices:
            sbd.seed_member(self.topology, node, seed, _NEW_MEMBER_FLAG)
        elif self.topology.stack.start == "boot":
            seed.late.insert(0, seed.enable("corosync", wait=False))
        if self.topology.stack.start == "never":
            return
        if self.topology.stack.quorum.policy == "qdevice":
            seed.late.append(seed.enable("corosync-qdevice"))
        waits_for_all = self.topology.stack.quorum.wait_for_all
        if (waits_for_all or not custom_conf) and COROSYNC_LOG in conf:
            # Without wait_for_all, quorum comes early, and the first members would fence one that boots more slowly.
            all_members = f"Members.{len(self.topology.cluster_nodes)}.:"
            seed.add(_CIB_MANAGER_FIRST_PATH, _CIB_MANAGER_FIRST)
            seed.late += [
                f"[ ! -e {_NEW_MEMBER_FLAG} ] || timeout 60 nice -n -20 bash {_CIB_MANAGER_FIRST_PATH} >/dev/null &",
                _AWAIT_FIRST_QUORUM.format(pattern="is within the primary component" if waits_for_all else all_members),
            ]
        # Start Pacemaker late, after the iSCSI login, so that it finds its disk at the first try.
        seed.late.append(seed.enable("pacemaker"))

    def _cib(self) -> str:
        """Return the CIB from ``stack.config``, or else one generated from the topology.

        Raises:
            FencelineError: If ``stack.config`` has no cib.xml.
        """
        if not self.topology.stack.runs_own_configuration:
            return cib_xml(self.topology, self._bmc_password)
        xml = own_files.read_file(self.topology, own_files.CIB, self._bmc_password)
        if xml is None:
            raise FencelineError(
                f"there is no {own_files.CIB} in {settings_of(self.topology).config}, which stack.config names: "
                "copy the folder from the original project, because git ignores adopted/"
            )
        return xml

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Set up ``node`` for its role: a remote node, the quorum device server, or the host of the SBD disks."""
        topology = self.topology
        if SBD in topology.fencing.devices and node == scsi_storage_kind().host(topology):
            sbd.seed_storage(topology, seed)
        if topology.nodes[node].role == "remote":
            seed_remote(topology, self._remote_authkey, seed)
        if topology.nodes[node].role != "quorum-device":
            return
        # TLS off: no certificates, see corosync.py
        seed.add("/etc/default/corosync-qnetd", 'COROSYNC_QNETD_OPTIONS="-s off"\n')
        seed.late.append(seed.enable("corosync-qnetd"))

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the cluster state as seen by ``node``, or by the first member that is online and has quorum.

        Other members are unreliable: a Pacemaker that has just started knows no nodes, and an isolated one reports only
        itself. If no member has quorum, the first online member is used. Each member gets ``within`` seconds.

        Raises:
            ClusterError: If no member answers.
            ClusterSilent: If no member answers although some are reachable over SSH.
        """
        failed, states = {}, []
        for name in [node] if node else self.topology.cluster_nodes:
            if not self._is_reachable(name):
                continue
            try:
                state = self._parse_state(name, self._run_with_timeout(name, crm_mon.command(self._version), within))
            except FencelineError as error:
                failed[name] = error
                continue
            if node or (state.quorate and name in state.online()):
                return state
            states.append(state)
        if states:
            return next((state for state in states if state.seen_by in state.online()), states[0])
        raise self._no_answer_error("no member reports the cluster's state", failed)

    def _parse_state(self, node: str, output: str) -> ClusterState:
        return service_names.with_service_names(self.topology, crm_mon.parse(node, output))

    def _member_name(self, node: str) -> str:
        """Return the name that Pacemaker has for ``node``."""
        return node

    def corosync_conf(self, changes: Mapping[str, str]) -> str:
        return corosync_conf(self.topology, changes)

    def redundancy_problems(self) -> list[str]:
        """Return the votes, Corosync links, SBD daemons and promotion scores that a member lacks.

        A user's own configuration runs with its mistakes, and need not match the topology. Only its promotion scores
        are checked, and that no action is pending: without stickiness, resources move just after a node has joined.

        Raises:
            FencelineError: If a member does not answer.
        """
        if self.topology.stack.runs_own_configuration:
            if not self._wait_until_idle(2):
                return ["Pacemaker has pending actions"]
            clones = settings_of(self.topology).promoted_clones.values()
            return redundancy.candidate_problems(clones, self.command(["cibadmin", "--query"])) if clones else []
        command = ["sh", "-c", redundancy.command(self.topology)]
        problems = [
            problem
            for node in self.topology.cluster_nodes
            for problem in redundancy.problems(self.topology, node, self._run_with_timeout(node, command, 10.0))
        ]
        if any(service.promotable for service in self.topology.services.values()):
            problems += redundancy.promotion_problems(self.topology, self.command(["cibadmin", "--query"]))
        return problems

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Simulate the loss of each node that runs a service. See ``Stack``."""
        owners = simulation.owners(state, self.topology.services)
        cib = self._run_with_timeout(state.seen_by, ["cibadmin", "--query"], 30.0)
        if self._simulated != (cib, owners):
            nodes = [node for node in self.topology.service_nodes if node in owners.values()]
            try:
                after = {node: self._owners_without(node, state.seen_by) for node in nodes}
            except CommandFailed as error:
                raise FailoverUnknown(f"crm_simulate exited with {error.returncode} on {state.seen_by}") from error
            self._simulated = cib, owners
            self._obstacles = {
                name: f"no node would take over from {node}, says crm_simulate (check constraints and node attributes)"
                for name, node in owners.items()
                if node in after and after[node].get(name) in (None, node)
            }
        return self._obstacles

    def fencing_problems(self, state: ClusterState) -> list[str]:
        """Check the settings, and run the monitor of each started device. See ``Stack``."""
        if not (self.topology.has_virtual_hardware and self.topology.fencing.devices):
            return []
        # A watchdog is no resource, and the user's own configuration may never have had a device.
        needs_device = self.topology.fencing.needs_network and not self.topology.stack.runs_own_configuration
        started: set[tuple[str, str]] = set()
        targets = sorted(set(simulation.owners(state, self.topology.services).values()))
        cib = self._run_with_timeout(state.seen_by, ["cibadmin", "--query"], 30.0)
        if problems := redundancy.fencing_setting_problems(targets, cib):
            return problems
        for target in targets:
            member = next((node for node in self.topology.cluster_nodes if node != target), target)
            listed = self._run_with_timeout(member, ["stonith_admin", "--quiet", "--list", target], 120.0).splitlines()
            devices = [resource for resource in state.resources if resource.name in listed]
            if needs_device and not devices:
                return [f"{member} has no fence device for {target}"]
            # The fencer refuses to monitor a device on any node but the one where it is started.
            started |= {(device.name, node) for device in devices for node in device.nodes if node in self._sessions}
        return [
            f"the fence device {name} fails its monitor on {node}"
            for name, node in sorted(started)
            if redundancy.has_monitor_failed(self._run_with_timeout(node, redundancy.monitor_command(name), 120.0))
        ]

    def _owners_without(self, lost: str, member: str) -> dict[str, str]:
        command = simulation.command(self._member_name(lost), lost in self.topology.nodes_with("remote"), self._version)
        state = self._parse_state(member, self._run_with_timeout(member, command, 120.0))
        return simulation.owners(state, self.topology.services)

    def _wait_until_idle(self, seconds: int) -> bool:
        """Wait at most ``seconds`` until Pacemaker has no pending action. Return whether it has none."""
        command = f"crm_resource --wait --timeout={seconds}s >/dev/null 2>&1 || echo pending"
        return not self.command(["sh", "-c", command]).strip()

    def repair_by_hand(self) -> bool:
        """Run ``repair.sh`` from ``stack.config`` on every member. It prints something if it repaired anything."""
        script = own_files.read_file(self.topology, own_files.REPAIR, self._bmc_password)
        if not script:
            return False
        outputs = [self._run_with_timeout(node, ["sh", "-c", script], 90.0) for node in self.topology.cluster_nodes]
        return any(output.strip() for output in outputs)

    def move(self, service: str, target: str) -> None:
        """Move ``service`` with crm_resource to ``target``."""
        move = ["crm_resource", "--move", *self._move_options(service), "--node", self._member_name(target)]
        try:
            self.command(move)
        except CommandFailed as error:
            if error.returncode != _CRM_EX_MULTIPLE:
                raise
            # A live migration is still finishing, so the resource is active on two nodes.
            self.command(["crm_resource", "--wait", "--timeout", "30s"])
            self.command(move)
        self._moved.add(service)

    def ban(self, service: str, node: str) -> None:
        """Ban ``service`` from ``node``. ``clear_moves`` lifts the ban."""
        self.command(["crm_resource", "--ban", *self._move_options(service), "--node", self._member_name(node)])

    def clear_moves(self, service: str) -> None:
        """Remove the constraints that ``move`` created.

        crm_resource also removes such constraints if they are part of the cluster's own configuration. Those are
        restored.
        """
        self.command(["crm_resource", "--clear", "--resource", self._moved_id(service)])
        self._moved.discard(service)
        for constraint in sorted(move_constraints(self._cib(), self._moved_id(service))):
            self.command(["cibadmin", "--modify", "--allow-create", "--scope", "constraints", "--xml-text", constraint])

    def has_moves(self, service: str) -> bool:
        """Return whether ``service`` has move constraints that Fenceline has created.

        They may equal the initial configuration's, if that has a leftover cli-prefer constraint.
        """
        name = self._moved_id(service)
        present = move_constraints(self.command(["cibadmin", "--query", "--scope", "constraints"]), name)
        return present != move_constraints(self._cib(), name) or (service in self._moved and bool(present))

    def switch_service(self, service: str, on: bool) -> None:
        """Start ``service``, or stop it and keep it stopped, by its target-role."""
        options = (
            ["--delete-parameter", "target-role"]
            if on
            else ["--set-parameter", "target-role", "--parameter-value", "Stopped"]
        )
        self.command(["crm_resource", "--resource", self._id(service), "--meta", *options])

    def is_switched_off(self, service: str) -> bool:
        """Return whether the target-role of ``service`` is Stopped."""
        query = shlex.join(
            ["crm_resource", "--resource", self._id(service), "--meta", "--get-parameter", "target-role"]
        )
        return "stopped" in self.command(["sh", "-c", f"{query} 2>/dev/null || true"]).lower()

    def fail_count(self, resource: str, node: str) -> int:
        """Return the fail count of all operations of ``resource`` on ``node``. INFINITY is 1,000,000.

        Raises:
            UnreadableOutput: If crm_failcount prints no count.
        """
        out = self.command(
            ["crm_failcount", "--query", "--quiet", "--resource", resource, "--node", self._member_name(node)]
        ).strip()
        if not re.fullmatch(r"INFINITY|\d{1,9}", out):
            raise UnreadableOutput(f"crm_failcount printed no count: {out[:80]!r}")
        return 1_000_000 if out == "INFINITY" else int(out)

    def _id(self, service: str) -> str:
        return service_names.resource_id(self.topology, service)

    def _moved_id(self, service: str) -> str:
        """Return the resource that an administrator moves: the promotable clone, if the service follows one."""
        return settings_of(self.topology).promoted_clones.get(service) or self._id(service)

    def _move_options(self, service: str) -> list[str]:
        role = ["--promoted"] if service in settings_of(self.topology).promoted_clones else []
        return ["--resource", self._moved_id(service), *role]

    def standby(self, node: str, on: bool) -> None:
        """Put ``node`` into standby, or take it out."""
        self.command(
            ["crm_attribute", "--node", self._member_name(node), "--name", "standby", "--update", "on" if on else "off"]
        )

    def node_maintenance(self, node: str, on: bool) -> None:
        """Put ``node`` into maintenance mode, or take it out."""
        self.command(
            [
                "crm_attribute",
                "--node",
                self._member_name(node),
                "--name",
                "maintenance",
                *(["--update", "true"] if on else ["--delete"]),
            ]
        )

    def property(self, name: str, node: str | None = None) -> str | None:
        """Return the cluster property ``name``, or None if it is not set. With ``node``, read that node's local CIB."""
        local = ["--local"] if node else []
        out = self.command(["cibadmin", "--query", *local, "--scope", "crm_config"], node)
        return _property_in(out, name)

    def original_property(self, name: str) -> str | None:
        """Return the cluster property ``name`` from the initial configuration, or None if it was not set."""
        return _property_in(self._cib().partition("<crm_config")[2].partition("</crm_config>")[0], name)

    def set_property(self, name: str, value: str) -> None:
        """Set the cluster property ``name``."""
        self.command(["crm_attribute", "--type", "crm_config", "--name", name, "--update", value])

    def delete_property(self, name: str) -> None:
        """Delete the cluster property ``name``."""
        self.command(["crm_attribute", "--type", "crm_config", "--name", name, "--delete"])

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Clear the failed actions and fail counts: all, or only those on ``node`` and of ``service``."""
        if self.topology.stack.runs_own_configuration:
            # A cleanup cancels a slow agent's first monitor, which the transition then records as failed.
            self._wait_until_idle(10)
        on_node = ["--node", self._member_name(node)] if node else []
        of_service = ["--resource", self._id(service)] if service else []
        self.command(["crm_resource", "--cleanup", *on_node, *of_service])

    def epoch(self) -> int:
        """Return the epoch of the CIB, which grows by one with each configuration change."""
        out = self.command(["cibadmin", "--query"])
        match = re.search(r'<cib [^>]*\bepoch="(\d+)"', out)
        if match is None:
            raise UnreadableOutput(f"cibadmin printed no epoch: {out[:80]!r}")
        return int(match[1])


def move_constraints(xml: str, resource: str) -> frozenset[str]:
    """Return, as canonical XML, the constraints that ``crm_resource --move`` or ``--ban`` created for ``resource``."""
    prefer_id, ban_id_prefix = f"cli-prefer-{resource}", f"cli-ban-{resource}-on-"
    return frozenset(
        ET.canonicalize(ET.tostring(constraint), strip_text=True)
        for constraint in ET.fromstring(xml).iter("rsc_location")
        if constraint.get("id") == prefer_id or constraint.get("id", "").startswith(ban_id_prefix)
    )


def _property_in(crm_config: str, name: str) -> str | None:
    match = re.search(rf'<nvpair [^>]*name="{re.escape(name)}"[^>]*>', crm_config)
    value = match and re.search(r'value="([^"]*)"', match[0])
    return value[1] if value else None

"""One line of the event log: what happened, and when.

Every event has a timestamp in nanoseconds on the run's clock, taken when the observation reached the harness. In real
time that clock is the *host's* ``CLOCK_MONOTONIC``. ``late_ns`` is the error bound: the event really happened within
``[t_ns - late_ns, t_ns]``. The guests' own clocks are used only on an attached cluster, with measured offsets.

The judge understands these kinds. ``node`` is the cluster node concerned, or None. The source ``fabric`` is the
cluster's virtual network, and ``wire`` is packet capture on it. ``guest`` is the guest agent, Fenceline's observer
inside each node, and ``stack`` is a status query to the cluster software. Records are the numbered writes of a test
client.

=================  ========  ===============================================================================
kind               source    data
=================  ========  ===============================================================================
power.on           machine   {}: the machine began executing
power.off          machine   {why}: it was stopped (power_off, reset, crash, panic, fence), or it stopped
                             by itself (watchdog, sysrq after an SBD poison pill, reboot, poweroff)
power.paused       machine   {}: its CPUs stopped; it may resume later
power.resumed      machine   {}
burst              machine   {}: virtual time only: a program used half a second of CPU time without a break, so host
                             time may have entered its clock. From here on the run may not be reproducible
disk.torn          machine   {lost, written}: virtual time only: the power failed while the disks flushed their caches.
                             The numbers of sectors that kept their old content and that got the new one
link.down          fabric    {network}: the node's cable in this network was cut
link.up            fabric    {network}
arp                wire      {ip, mac, how: gratuitous | reply}: node is the owner of the MAC address, or None
arp.sent           wire      {ip, mac}: node announced the address on its own cable, whether or not the switch
                             forwarded the announcement
dad                wire      {ip, mac}: node asked whether the IPv6 address is free (duplicate address detection). For
                             IPv6, the two kinds above stand for neighbour advertisements
wire.watch         wire      {addresses: [ip, ...]}: from here on, every cable is watched for announcements
reply              client    {service, ok, sent_ns, from: node name or None, status, error, to: the probed node, if
                             each node has its own address, connect_ns: how long the TCP handshake took, None if it
                             failed, and missing if that is unknown}
reply.routed       client    the same for a client behind a router, which learns of a new owner only from announcements
append             client    {service, id, ok, sent_ns, from, error, to}: record id was acknowledged, or got no answer
ledger.read        client    {service, sent_ns, from, to, records: [[id, node, sequence], ...]}: all stored records
ledger.inherited   client    the same, at the start of a run on a reused or restored cluster
ledger.unread      client    {service, error, to}: the records could not be read
register.invoke    client    {service, client, to, action: write, key, value, sent_ns}: a concurrent client sends a
                             write to a node's own address or, if ``to`` is None, to the VIP
register.result    client    the same for a read or write that has ended, with {result: ok | failed | indeterminate,
                             error}. node is the server. A read of a key that has no value gives the value None
write              storage   {lun, count}: write commands of node to a shared disk, the last at t_ns
scsi.key           storage   {lun, registered, writes, preempted}: whether node's key is registered for a disk, whether
                             node may write to it, and whether its key was just preempted, which fences it
mount              guest     {source, mountpoint, fstype, mounted: bool}
filesystem         guest     {filesystem, mountpoint, present: bool}: any mount of a block device, by UUID or device id.
                             The mountpoint is "" in another mount namespace, and after a lazy unmount
address            guest     {ip, device, present: bool}
dad.failed         guest     {ip, device}: another host has the IPv6 address, so node cannot use it
listen             guest     {port, present: bool}
quorum             guest     {quorate: bool, members: [node, ...], ring: Corosync's id of the membership, late_s}
drbd.role          guest     {resource, role: Primary | Secondary | Unconfigured}
drbd.connection    guest     {resource, connection: Connected | Connecting | StandAlone | ..., peer_role}
drbd.disk          guest     {resource, disk: UpToDate | Outdated | Inconsistent | ..., peer_disk, replication}
drbd.oos           guest     {resource, kib}: the amount that DRBD counts as out of sync with the peer
drbd.helper        guest     {resource, helper: split-brain | fence-peer | ..., status}: DRBD called the handler
                             (status None), or the handler has exited
tick               guest     {}: the guest agent was scheduled (4 per second)
log                guest     {file, line}: a note of the guest agent. The nodes' logs are in ``model.node_logs``
unclean.watch      guest     {}: from here on, node reports when its cluster software wants to fence a node
unclean            guest     {target, why}: it wants to fence target, for the logged reason; repeated with each log line
fenced             guest     {target}: node's cluster software logged that it considers target fenced
monitor.failed     guest     {resource}: node's cluster software logged that the monitor of the resource failed
start.begin        guest     {resource}: node's cluster software logged that it starts or promotes the resource
stop.begin         guest     {resource}: node's cluster software logged that it stops the resource
nfs.lock           guest     {service, state: held | lost, error}: node, the service's NFS client, tested its file lock
                             on the export (once a second while that is usable). After a loss it takes a new lock
rc.failed          guest     {command, status}: a command of the node's ``rc_local`` exited with a non-zero status
agent.start        guest     {}: the guest agent (re)started, so its earlier reports no longer apply
bmc.request        bmc       {action: on | off | cycle | reset | status, from: ip}
bmc.done           bmc       {action, ok: bool, error}; also {mode} if the BMC misbehaves, and {device} for a PDU
outlet             bmc       {device, outlet: int, on: bool}: a PDU switched one of the node's power supplies
observer.stall     client    {seconds}: the observer did not run for this long (also from source bmc)
quiet              scenario  {since_ns, nodes, services, records: {service: [first, last]}}: replaces the events of an
                             uneventful period in the log of a long-running cluster. Throughout it, these nodes
                             reported, these services answered and these records were acknowledged
host.waited        host      {over, seconds: {machine: s}}: how long each machine was runnable but waited for a host
                             CPU during the preceding ``over`` seconds
state              stack     ClusterState.as_dict(): a normalised snapshot
state.unknown      stack     {asked_ns, nodes, unreachable, error}: nodes were reached, but none reported the state
health             stack     {asked_ns, problems: [...]}: a health check that began at ``asked_ns``; also
                             {pinned: [service, ...]} if some could not fail over even at the start
initial            stack     {conditions: [...]}: stopped resources, bans and the like, with which an attached cluster
                             counts as healthy
manual             scenario  {action: start | rejoin}: in an administrator's place, the harness started the node's
                             cluster software, which is not enabled at boot, or ran the user's rejoin command there
fault.begin        fault     {id, fault, targets: [node, ...], params, cost: its ``Impact``, what the cluster lacks
                             meanwhile}. For a fault that ends without healing: {lasts_s}; {once: true} if it ends with
                             its injection; {gone_with: [machine, ...]} if it ends when those have rebooted.
                             {borne_s}: it has no impact for this long. {drawn: true}: a chaos campaign generated it, so
                             it need not take effect
fault.injected     fault     {id}
fault.confirmed    fault     {id, evidence: {...}}
fault.unconfirmed  fault     {id, reason}; {undone: true} if it was a command that the cluster did not carry out
fault.healed       fault     {id, seconds}: ``seconds`` is how long the healing and its confirmation took
fault.unhealed     fault     {id, reason}
scenario.begin     scenario  {name, feature, tags, seed}; {files}: the hashes of the project's files on the nodes;
                             {boot_seed}: the seed until the cluster had formed, if that was another one
ready              scenario  {service, roles, time_scale}: the precondition held: the cluster is healthy, answers and
                             acknowledges writes. Each second of the log lasted ``time_scale`` seconds
step               scenario  {text, status: begin | passed | failed | undecided | error, error, seconds}; {harm}
                             says what a failure means (see ``Harm``)
command            scenario  {command, status}: a step ran the shell command on node
expect             scenario  {break: invariant name, always: false if the violation is optional} or
                             {outage: service, why}
settled            scenario  {seconds, waited_for: [...], after: steps | healing}: no check awaits further evidence
healing            scenario  {faults: [...]}: from here on, the remaining faults are healed
whole              scenario  {seconds, within, problems: [...], switched_on: [node, ...], rebooted: [node, ...],
                             cleaned: [...]}: the cluster recovered, unless there are problems; or {skipped: why
                             recovery was not required}. ``within`` is the time allowed, and ``cleaned`` the failed
                             actions that the harness cleaned up. {cleanup_start_ns, cleanup_end_ns} say when
chaos              scenario  {seed, profile, ground: survivable | any | maintenance}: a list of generated faults
                             starts. ``ground`` limits how much of the cluster they may take down
chaos.hit          scenario  {number, fault, when, state, doing, roles: {node: role}, in_force: [fault, ...]}: the
                             cluster's state just before action ``number`` is injected. ``when`` is its trigger,
                             ``doing`` the state in more detail, and ``in_force`` the active faults
chaos.skipped      scenario  {number, fault, reason}: the action was not injected, because it had nothing to act on
chaos.end          scenario  {schedule: its hash, course: [state, ...]}: all its actions have been injected and healed.
                             ``course`` lists the states that the cluster went through, such as "taking over"
scenario.end       scenario  {hashed: true}: run.json has the hashes of this log and of the topology
start.failed       scenario  {resource, reason}: the cluster did not come up. ``resource``, if any, does not start
broken             scenario  {reason}: the harness or its host failed
=================  ========  ===============================================================================

The events below are the stack's decisions, as ``node`` logged them. Their source is ``log``. They explain a run, and
the judge uses them only to end the phase "stop". Each also has {program, line}, its log line, and is timed by the
line's age in the guest.
An ``end`` event repeats the data of its ``begin`` event, and has the ``seconds`` since then.

=================  =========================================================================================
kind               data
=================  =========================================================================================
config.changed     {change}
member.lost        {member}
dc.elected         {}: node became the DC
transition.action  {action, subject, detail}: one action of the transition that the scheduler is calculating
transition.begin   {id, input: the name of the saved scheduler input}
transition.end     {id, result}
operation.begin    {resource, action, on: the node on which it runs, transition}
operation.end      {resource, action, on, result}
placement.refused  {resource, why}: the resource may no longer run on some node
fencing.decided    {target, why}
fencing.withheld   {target, why}: target is unclean, but will not be fenced
fencing.disabled   {setting}: the cluster has no fencing, because of that setting if one is given
fencing.begin      {target, action}
fencing.delayed    {target, delay: seconds}
fencing.end        {target, action, result}
vrrp.state         {instance, state: MASTER | BACKUP | FAULT}
vrrp.timeout       {instance}: the master's advertisements have stopped
vrrp.preempted     {instance, peer}: the master heard a peer with a higher priority
vrrp.priority      {instance, priority}
check.failed       {check}: a track script or the health check of a real server failed
=================  =========================================================================================
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from fenceline.model.documents import parse_json

#: Values of ``why`` in ``power.off`` that mean fencing: by a fence device, the watchdog or an SBD poison pill.
FENCING_REASONS = frozenset({"fence", "watchdog", "sysrq"})
#: In the data of a report that a node of an attached cluster timed itself: the part of ``late_ns`` that is due to the
#: offset of its clock.
CLOCK_ERROR = "clock_error_ns"
#: The source of the events that record the stack's decisions.
DECISION_SOURCE = "log"


@dataclass(frozen=True, slots=True)
class Event:
    """One observation. ``t_ns`` is its timestamp on the run's clock, and ``late_ns`` its error bound."""

    t_ns: int
    source: str
    node: str | None
    kind: str
    data: dict[str, Any] = field(default_factory=dict)
    late_ns: int = 0

    def to_json(self) -> str:
        """Return the event as one JSON line, without the newline."""
        return json.dumps(
            {
                "t_ns": self.t_ns,
                "late_ns": self.late_ns,
                "source": self.source,
                "node": self.node,
                "kind": self.kind,
                "data": self.data,
            },
            separators=(",", ":"),
            sort_keys=False,
        )

    @staticmethod
    def from_json(line: str) -> Event:
        """Parse one line of an event log.

        Raises:
            ValueError: If the line is not an event.
        """
        try:
            raw = parse_json(line)
            event = Event(
                int(raw["t_ns"]), raw["source"], raw["node"], raw["kind"], raw["data"], int(raw.get("late_ns", 0))
            )
        except (KeyError, TypeError, OverflowError) as error:
            raise ValueError(f"not an event: {line[:120]!r} ({error!r})") from error
        has_names = isinstance(event.source, str) and isinstance(event.kind, str) and isinstance(event.node, str | None)
        if not has_names or not isinstance(event.data, dict):
            raise ValueError(f"not an event: {line[:120]!r} (source, node and kind are strings, data is a mapping)")
        return event


def trace_hash(events: Iterable[Event]) -> str:
    """Return the SHA-256 hash of the events' JSON lines. Equal hashes mean byte-identical traces."""
    digest = hashlib.sha256()
    for event in events:
        digest.update(event.to_json().encode() + b"\n")
    return digest.hexdigest()


def is_event(kind: str, node: str | None = None, **data: Any) -> Callable[[Event], bool]:
    """Return a predicate for events of ``kind`` that have the values in ``data``, and belong to ``node`` if given."""
    return lambda event: (
        event.kind == kind
        and node in (None, event.node)
        and all(event.data.get(key) == value for key, value in data.items())
    )


def good_reply(service: str, since_ns: int, node: str | None = None, kind: str = "reply") -> Callable[[Event], bool]:
    """Return a predicate for successful replies of ``service`` to probes that were sent after ``since_ns``.

    ``kind`` is the event kind. If ``node`` is given, the reply must come from that node.
    """
    return lambda event: (
        event.kind == kind
        and event.data["service"] == service
        and event.data["ok"]
        and event.data["sent_ns"] > since_ns
        and (node is None or event.data["from"] == node)
    )


def is_fencing(event: Event) -> bool:
    """Return whether ``event`` shows that a node was fenced: it was powered off, or its SCSI key was preempted."""
    if event.kind == "scsi.key":
        return bool(event.data["preempted"])
    return event.kind == "power.off" and event.data.get("why") in FENCING_REASONS


def is_self_shutdown(event: Event) -> bool:
    """Return whether ``event`` shows that a machine was rebooted or shut down from inside."""
    return event.kind == "power.off" and event.data.get("why") in ("reboot", "poweroff")

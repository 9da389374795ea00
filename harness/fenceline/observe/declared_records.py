"""The append workload for an application that declares how to write and read records (``records`` in a topology).

A record is a word such as ``record00000017``, which can be found in any listing: plain text, JSON or a table. The order
of a listing is the application's choice, so it is not checked.
"""

from __future__ import annotations

import re
import shlex
import textwrap
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from fenceline.applications.declared import placeholder_values
from fenceline.core.clock import Clock, Flag, Task, paced
from fenceline.core.errors import FencelineError
from fenceline.machines.network.frame_layout import address_family
from fenceline.machines.network.protocols import Sockets
from fenceline.model.addressing import address
from fenceline.model.declared_daemons import AgentResource, RecordRequest, fill_markers
from fenceline.model.topology import Topology
from fenceline.observe.appends import APPEND_TIMEOUT_S, AppendRecorder
from fenceline.observe.http_writer import HttpWriter, fetch
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.targets import Target

_RECORD = re.compile(r"record(\d{8})")
#: Seconds between two commands. Each starts several processes on the node, so they are rarer than HTTP requests.
_COMMAND_INTERVAL_S = 0.25
_CONNECT_TIMEOUT_S = 0.25
#: The exit status of ``timeout --signal=KILL`` when the time is up.
_KILLED = 137


class Nodes(Protocol):
    """The part of ``fenceline.cluster.cluster.Cluster`` that this module uses."""

    topology: Topology
    agents: Any

    def is_running(self, node: str) -> bool: ...
    def session(self, node: str) -> Any: ...


def vip_owner(nodes: Nodes, vip: str) -> str | None:
    """Return a running node that reports ``vip``, or None."""
    candidates = (node for node in nodes.topology.service_nodes if f"address {vip}" in nodes.agents.holdings_of(node))
    return next(filter(nodes.is_running, candidates), None)


def is_balancer(topology: Topology, host: str) -> bool:
    """Return whether ``host`` is the address of a balancer."""
    network = topology.networks_with("service")[0]
    return any(str(address(topology, node, network)) == host for node in topology.nodes_with("balancer"))


def machine_at(nodes: Nodes, host: str) -> str | None:
    """Return the machine whose own address in the service network is ``host``, or else the holder of that VIP.

    Return None for a balancer, which does not tell who answers.
    """
    if is_balancer(nodes.topology, host):
        return None
    topology, network = nodes.topology, nodes.topology.networks_with("service")[0]
    own = (node for node in topology.nodes_in(network) if str(address(topology, node, network)) == host)
    return next(own, None) or vip_owner(nodes, host)


def serving_node(nodes: Nodes, is_relayed: bool, host: str) -> str | None:
    """Return the node that takes the writes which are sent to ``host``. If they may be relayed, that is the leader."""
    machine, leaders = machine_at(nodes, host), _leaders(nodes)
    is_relayed = is_relayed and bool(nodes.topology.stack.leader_command) and machine not in leaders
    return next(iter(leaders), None) if is_relayed else machine


def leader_address(nodes: Nodes, host: str) -> str | None:
    """Return the leader's own address if ``host`` is another member's or a balancer's, and exactly one member leads."""
    topology, leaders = nodes.topology, _leaders(nodes)
    is_follower = machine_at(nodes, host) in set(topology.cluster_nodes) - set(leaders)
    if len(leaders) != 1 or not (is_follower or is_balancer(topology, host)):
        return None
    return str(address(topology, leaders[0], topology.networks_with("service")[0]))


def _leaders(nodes: Nodes) -> list[str]:
    return list(filter(nodes.is_running, nodes.agents.leaders()))


def find_records(listing: str) -> list[list[Any]]:
    """Return the records in ``listing`` as ``Writer.read`` does, sorted, and without a writing node or a sequence."""
    return [[number, None, None] for number in sorted(map(int, _RECORD.findall(listing)))]


class DeclaredWriter:
    """Writes and reads the records of the service at ``target`` in the way that its application declares."""

    def __init__(
        self, target: Target, appends: AppendRecorder, nodes: Nodes, fabric: Sockets, log: EventLog, loop: ObserverLoop
    ) -> None:
        resource = nodes.topology.services[target.service].daemon
        assert isinstance(resource, AgentResource) and resource.records is not None
        self._target, self._appends, self._nodes, self._clock = target, appends, nodes, log.clock
        self._write, self._read = resource.records.write, resource.records.read
        self._placeholders = placeholder_values(nodes.topology, target.service, resource)
        self._make_socket = partial(fabric.tcp_socket, address_family(target.address))
        self._runners = deque(nodes.topology.cluster_nodes)  # behind a balancer, the first runs the commands
        request = partial(self._http_request, self._write, "POST")
        self._writer = (
            HttpWriter(appends, self._make_socket, log, loop, request)
            if self._write.http
            else _Repeater(log.clock, self._write_by_command)
        )

    def start(self) -> None:
        """Start writing. Idempotent."""
        self._writer.start()

    def stop(self) -> None:
        """Stop writing. An append in progress gets no event. Idempotent."""
        self._writer.stop()

    def read(self, within: float) -> tuple[str | None, list[list[Any]]]:
        """Return the answering node and all records.

        Raises:
            OSError, ValueError: If they cannot be read.
        """
        endpoint = self._appends.endpoint_to_read()
        if self._read.http:
            request = self._http_request(self._read, "GET", host=endpoint[0])
            node, listing = fetch(self._make_socket, endpoint, request, within * self._clock.time_scale)
        else:
            node, listing = self._run(self._filled(self._read.command, host=endpoint[0]), endpoint, within)
        return node, find_records(listing)

    def _filled(self, text: str | None, number: int = 0, host: str = "") -> str:
        values = {"record": f"record{number:08d}", "address": host or self._appends.endpoint[0]}
        return fill_markers(text or "", self._placeholders | values)

    def _http_request(self, request: RecordRequest, default_method: str, number: int = 0, host: str = "") -> bytes:
        method, _, path = self._filled(request.http, number, host).rpartition(" ")
        body = self._filled(request.body, number, host).encode()
        declared = {name.title(): self._filled(value, number, host) for name, value in request.headers.items()}
        headers = {"Host": self._target.service, "User-Agent": "fenceline", **declared, "Content-Length": len(body)}
        lines = [f"{method or default_method} {path} HTTP/1.0", *(f"{name}: {text}" for name, text in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + body

    def _run(self, command: str, endpoint: tuple[str, int], within: float) -> tuple[str | None, str]:
        """Run ``command`` on the machine at ``endpoint``. Return that and the output, or raise OSError.

        For a balancer, it runs on one member until it fails there, and no machine is returned.
        """
        if is_balancer(self._nodes.topology, endpoint[0]):
            runner = next(filter(self._nodes.is_running, tuple(self._runners)), self._runners[0])
            try:
                return None, self._run_on(runner, command, within)
            except OSError:
                self._runners.rotate(-1)
                raise
        if (node := machine_at(self._nodes, endpoint[0])) is None:
            raise OSError(f"no node has {endpoint[0]}")
        if self._target.alternatives:  # the command would succeed on a machine that no client can reach
            with self._make_socket() as sock:
                sock.settimeout(_CONNECT_TIMEOUT_S * self._clock.time_scale)
                sock.connect(endpoint)
        return node, self._run_on(node, command, within)

    def _run_on(self, node: str, command: str, within: float) -> str:
        # Without a limit in the guest, the commands of a stalled application would pile up there.
        limited = f"timeout --signal=KILL {within:g} sh -c {shlex.quote(command)}"
        try:
            result = self._nodes.session(node).run(limited, within=within + 1, check=False)
        except FencelineError as error:
            raise OSError(error.message) from error
        if result.status == _KILLED:
            raise OSError(f"no answer within {within:g} s")
        if result.status:
            output = textwrap.shorten(f"{result.err} {result.out}"[:2000], 200)
            raise OSError(f"the command exited with status {result.status} on {node}: {output}")
        return result.out

    def _write_by_command(self, stopping: Flag) -> None:
        number, sent_ns, node, error = self._appends.next_number(), self._clock.now_ns(), None, None
        try:
            machine, _ = self._run(self._filled(self._write.command, number), self._appends.endpoint, APPEND_TIMEOUT_S)
            node = None if self._nodes.topology.stack.leader_command else machine
        except Exception as caught:  # any error becomes the result of this append
            error = str(caught)
        if not stopping.is_set():
            self._appends.record_result(number, sent_ns, error is None, node, error)


class _Repeater:
    """Calls ``act`` again and again in a thread. Its argument is set once the thread is to end."""

    def __init__(self, clock: Clock, act: Callable[[Flag], None]) -> None:
        self._clock, self._act = clock, act
        self._running: tuple[Flag, Task] | None = None

    def start(self) -> None:
        if self._running is None:
            stopping = Flag(self._clock)
            self._running = stopping, Task(self._clock, partial(self._repeat, stopping), "fenceline-records")

    def stop(self) -> None:
        if self._running is not None:
            (stopping, task), self._running = self._running, None
            stopping.set()
            task.join(2 * APPEND_TIMEOUT_S)

    def _repeat(self, stopping: Flag) -> None:
        while not stopping.wait(paced(_COMMAND_INTERVAL_S, self._clock)):
            self._act(stopping)

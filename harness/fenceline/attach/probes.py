"""The clients of an attached cluster. They probe from the controller, or from a host that the user names."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from fenceline.attach.clock_offset import ClockOffset
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import EACH_NODE, FILE, AttachError, AttachSettings
from fenceline.core.clock import Flag, Task
from fenceline.model.topology import Topology
from fenceline.observe.client import ClientObserver
from fenceline.observe.dialogue import HttpDialogue
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.targets import Target, target_fields

_POLL_INTERVAL_S, _POLL_TIMEOUT_S = 0.05, 10.0


class ControllerNetwork:
    """The controller's own network, in the role of a provisioned cluster's fabric."""

    is_on_host = True

    def tcp_socket(self, family: int = socket.AF_INET) -> socket.socket:
        """Return an unconnected TCP socket."""
        return socket.socket(family)


class LiveClient(ClientObserver):
    """Probes the URL of each service in ``settings`` from the controller.

    A reply never names its node, as a real application's would not. It is attributed to the holder of the VIP.
    """

    def __init__(self, topology: Topology, settings: AttachSettings, log: EventLog, loop: ObserverLoop) -> None:
        self._settings = settings
        super().__init__(ControllerNetwork(), topology, log, loop)
        self._nodes = set()
        for name in self._targets:
            url = urlsplit(str(settings.services[name].probe))
            self._dialogues[name] = HttpDialogue if url.scheme == "http" else None
            self._requests[name] = url.path + (url.query and f"?{url.query}")
            self._usual_interval_s[name] = settings.services[name].probe_interval

    def _targets_in(self, topology: Topology) -> dict[str, list[Target]]:
        targets = {}
        for name, service in self._settings.services.items():
            if service.probe is None:
                continue
            url, network = urlsplit(service.probe), topology.networks_with("service")[0]
            addresses: Mapping[Any, Any] = {None: url.hostname}
            if url.hostname == EACH_NODE:
                addresses = {node: host.networks[network].address for node, host in self._settings.nodes.items()}
            try:
                targets[name] = [Target(name, node, _resolved(host), url.port or 0) for node, host in addresses.items()]
            except (OSError, ValueError) as error:
                raise AttachError(f"{FILE}: services.{name}.probe: {error}") from None
        return targets


def _resolved(host: object) -> str:
    return str(socket.getaddrinfo(str(host), None)[0][4][0])


class RemoteClient(LiveClient):
    """Like ``LiveClient``, but the machine of ``session``, which must be connected, sends and times the probes."""

    def __init__(
        self, session: RelaySession, topology: Topology, settings: AttachSettings, log: EventLog, loop: ObserverLoop
    ) -> None:
        super().__init__(topology, settings, log, loop)
        self._session, self._stopping = session, Flag(log.clock)
        self._all_targets = list(self._open_probes)

    def start(self) -> None:
        """Start probing. If the host is lost, the probes end, which the judge reports."""
        self._session.call("start_probes", _POLL_TIMEOUT_S, targets=list(map(self._describe, self._all_targets)))
        Task(self._log.clock, self._fetch_results, "probes")

    def stop(self) -> None:
        """Stop recording. The probes end with the connection."""
        self._stopping.set()

    def _describe(self, target: Target) -> dict[str, Any]:
        dialogue = self._dialogues[target.service]
        request = dialogue(target.service, self._requests[target.service]).opening.decode() if dialogue else ""
        interval_s = self._usual_interval_s[target.service]
        return {"address": target.address, "port": target.port, "request": request, "interval_s": interval_s}

    def _fetch_results(self) -> None:
        clock: ClockOffset | None = None
        while not self._stopping.wait(_POLL_INTERVAL_S):
            poll = self._session.relay.send("poll", folder="", lease="", owner="", offsets={})
            if not poll.has_ended.wait(_POLL_TIMEOUT_S) or poll.reply is None:
                if not self._stopping.is_set():
                    self._log.record("scenario", None, "broken", {"reason": "the probe host does not answer"})
                return
            reading = ClockOffset.measured(poll.sent_ns, int(poll.reply["ns"]), poll.ended_ns)
            between, clock = (clock or reading).combined(reading)
            for result in poll.reply["probes"]:
                self._record(result, between)

    def _record(self, result: dict[str, Any], clock: ClockOffset) -> None:
        target, (t_ns, error_ns) = self._all_targets[result["target"]], clock.convert(int(result["ns"]))
        data = {
            "service": target.service,
            "ok": result["error"] is None,
            "sent_ns": t_ns - int(result["ns"] - result["sent_ns"]),
            "from": None,
            "status": None,
            "error": result["error"],
            "connect_ns": result["connect_ns"],
        }
        self._log.record("client", None, self.kind, data | target_fields(target), t_ns, error_ns)

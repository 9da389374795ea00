"""The members of a cluster on Corosync: their names, ids, timeouts and votes."""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Iterator
from typing import Any

from fenceline.config.convert.members import Members
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.corosync import value_of
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.model.units import format_duration

#: The name of the quorum device's machine, which no file gives.
QUORUM_HOST = "quorum-host"
_MAX_VOTES = 16  # the limit of a topology


class Membership(Members):
    """The members of ``config``.

    Attributes:
        names: The machine name of each member.
        nodes: The entry of each member in Corosync's nodelist.
    """

    def __init__(self, config: SourceConfig) -> None:
        self._config = config
        self.names: dict[str, str] = {}
        for name in config.members:
            machine = config.machine_name(name, "node")
            while machine in (*self.names.values(), "client", QUORUM_HOST, "storage-host", "nfs-server"):
                machine = f"{machine[:28]}-x"
            self.names[name] = machine
        super().__init__(self.names)
        self.nodes = {self._name_of(node): node for node in config.corosync_nodes}

    @functools.cached_property
    def node_ids(self) -> dict[str, int]:
        """The Corosync node id of each machine: the configured one, or a free one. knet's ids have 16 bits."""
        configured = {
            self.names[name]: int(number)
            for name, node in self.nodes.items()
            if name in self.names and re.fullmatch(r"[1-9]\d{0,9}", number := value_of(node, "nodeid"))
            if int(number) < 2**16
        }
        free = (number for number in itertools.count(1) if number not in configured.values())
        return {
            machine: configured[machine] if machine in configured else next(free) for machine in self.names.values()
        }

    def machine_of(self, node: Directive) -> str | None:
        """Return the machine of a nodelist entry, matched by its name, an address, or its node id in the CIB."""
        return self.machine(self._name_of(node))

    def _name_of(self, node: Directive) -> str:
        values = {directive.name.rstrip(":"): directive.value for directive in node.body or ()}
        for key in ("name", "ring0_addr", "ring1_addr"):
            value = values.get(key, "")
            if value in self._config.members:
                return value
            matches = [name for name in self._config.members if value and name.split(".")[0] == value.split(".")[0]]
            if len(matches) == 1 and not re.fullmatch(r"[\d.]+", value):
                return matches[0]
        number = values.get("nodeid", "")
        cib = self._config.cib
        return next((name for name, element in cib.nodes.items() if element.get("id") == number), "") if cib else ""

    def timing(self) -> dict[str, str]:
        """Return the token timeout as Corosync calculates it, and the consensus timeout if set, for the judge."""
        corosync = self._config.corosync
        token_setting = corosync.last("totem", "token") if corosync else None
        token = (
            int(token_setting.value) / 1000
            if token_setting and re.fullmatch(r"[1-9]\d{0,6}", token_setting.value)
            else 3.0
        )
        coefficient = corosync.last("totem", "token_coefficient") if corosync else None
        per_node = (
            int(coefficient.value) / 1000 if coefficient and re.fullmatch(r"\d{1,6}", coefficient.value) else 0.65
        )
        effective_token = max(0.1, token + per_node * max(0, len(self.names) - 2))
        consensus = corosync.last("totem", "consensus") if corosync else None
        timing = {"token": format_duration(round(effective_token, 3))}
        if consensus and re.fullmatch(r"[1-9]\d{0,6}", consensus.value):
            timing["consensus"] = format_duration(int(consensus.value) / 1000)
        return timing

    def quorum(self) -> dict[str, Any]:
        """Return the topology's ``stack.quorum``. See votequorum(5) and corosync-qdevice(8)."""
        config = self._config

        def setting(*path: str) -> str:
            located = config.corosync.last("quorum", *path) if config.corosync else None
            return located.value if located else ""

        def tie_breaker(text: str) -> str:
            machines = {str(number): machine for machine, number in self.node_ids.items()}
            return text if text == "highest" else machines.get(text.partition(" ")[0], "lowest")

        quorum: dict[str, Any] = {"policy": "two_node" if config.is_two_node else "majority"}
        if config.has_quorum_device:
            quorum = {
                "policy": "qdevice",
                "device": QUORUM_HOST,
                "algorithm": "lms" if setting("device", "net", "algorithm") == "lms" else "ffsplit",
                "tie_breaker": tie_breaker(setting("device", "net", "tie_breaker")),
            }
            for field, key in (("device_timeout", "timeout"), ("sync_timeout", "sync_timeout")):
                if re.fullmatch(r"[1-9]\d{2,6}", setting("device", key)):
                    quorum[field] = format_duration(int(setting("device", key)) / 1000)
        if config.corosync is not None:
            quorum["wait_for_all"] = (setting("wait_for_all") or setting("two_node")) == "1"
        if config.corosync is not None and not config.has_quorum_device:
            # With an odd number of votes, Corosync switches the tie breaker off unless it waits for all nodes.
            if setting("auto_tie_breaker") == "1" and (len(config.members) % 2 == 0 or quorum["wait_for_all"]):
                quorum |= {"policy": "majority", "auto_tie_breaker": tie_breaker(setting("auto_tie_breaker_node"))}
            if setting("last_man_standing") == "1" and not config.is_two_node:
                quorum["last_man_standing"] = True
        value = policy.value.lower() if (policy := config.option("no-quorum-policy")) else "stop"
        without_quorum = {"fence": "suicide", "demote": "stop"}.get(value, value)
        if without_quorum in ("stop", "freeze", "ignore", "suicide"):
            quorum["without_quorum"] = without_quorum
        return quorum

    def votes(self) -> Iterator[tuple[str, int]]:
        """Yield (machine, its votes) for each member that does not have exactly one."""
        config = self._config
        is_by_majority = not config.is_two_node and not config.has_quorum_device
        if not config.corosync or not is_by_majority:
            return
        for node in nodes_of(config.corosync):
            text, machine = value_of(node, "quorum_votes"), self.machine_of(node)
            if machine and re.fullmatch(r"\d\d?", text) and 1 != int(text) <= _MAX_VOTES:
                yield machine, int(text)

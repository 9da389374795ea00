"""The CIB as the scheduler saw it at a moment of a saved run (Pacemaker Explained, "Configuration Layout")."""

from __future__ import annotations

import bz2
import contextlib
import re
from collections import Counter
from collections.abc import Iterator
from xml.etree import ElementTree as ET

from fenceline.diagnosis.failure import shortened
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.intervals import Span
from fenceline.model.private_files import CLUSTER_FOLDER, private_folder
from fenceline.model.run_folder import read_run_file

_MAX_BYTES = 16 * 2**20
_ENDLESS_S = 1e9
#: A duration explains a wait if it is at least this share of it. An agent may apply it several times.
_MIN_SHARE = 0.25
_RESOURCE_TAGS = ("primitive", "group", "clone", "master", "bundle")


def _pairs(element: ET.Element | None, path: str) -> dict[str, str]:
    pairs = () if element is None else element.iterfind(f"{path}/nvpair")
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs}


def quoted(values: dict[str, str], pattern: str, owner: str = "") -> str:
    """Return the ``values`` whose "NAME=VALUE" contains ``pattern``, as a phrase such as "`delay=5` of fence-a"."""
    texts = [f"{name}={value}" for name, value in values.items() if not re.search("pass|secret|community", name)]
    phrase = ", ".join(f"`{shortened(text)}`" for text in texts if re.search(pattern, text))
    return f"{phrase} of {owner}" if phrase and owner else phrase


def explaining(values: dict[str, str], wait: Span) -> dict[str, str]:
    """Return ``values`` without the durations that are too short to explain ``wait``."""
    return {name: value for name, value in values.items() if interval_s(value) >= _MIN_SHARE * wait.seconds}


class Cib:
    """Queries on one CIB. An empty one stands for a CIB that was not saved, and ``is_known`` is then false."""

    def __init__(self, root: ET.Element) -> None:
        self.root, self.is_known = root, len(root) > 0
        self.properties = _pairs(root, "configuration/crm_config/*")
        elements = [entry for entry in root.iterfind("configuration/resources//*") if entry.tag in _RESOURCE_TAGS]
        self._resources = {element.get("id", ""): element for element in elements}
        self._parents = {child: element for element in elements for child in element}

    def lineage(self, resource: str) -> list[str]:
        """Return ``resource``, and the group and clone that contain it."""
        element, names = self._resources.get(resource), []
        while element is not None:
            names.append(element.get("id", ""))
            element = self._parents.get(element)
        return names

    def primitives(self, resource: str) -> list[str]:
        """Return the primitives in the outermost group or clone of ``resource``, in start order."""
        tops = (self._resources[name] for name in self.lineage(resource)[-1:])
        return [primitive.get("id", "") for top in tops for primitive in top.iter("primitive")]

    def with_agent(self, pattern: str) -> list[str]:
        """Return the primitives whose agent contains ``pattern``."""
        return [name for name in self._resources if re.search(pattern, self.agent(name))]

    def agent(self, resource: str) -> str:
        """Return the agent of a primitive, such as "ocf:heartbeat:nginx", or ""."""
        element = self._resources.get(resource)
        return "" if element is None else ":".join(filter(None, map(element.get, ("class", "provider", "type"))))

    def agent_type(self, resource: str) -> str:
        """Return the last part of the agent, such as "nginx"."""
        return self.agent(resource).rpartition(":")[2] or "unknown"

    def parameters(self, resource: str, kind: str = "instance_attributes") -> dict[str, str]:
        """Return the instance attributes of ``resource``, or those of another ``kind`` such as "utilization"."""
        return _pairs(self._resources.get(resource), kind)

    def meta(self, resource: str, name: str) -> tuple[str, str]:
        """Return the value of a meta attribute, and a phrase that says where it is set. Both are "" if it is not."""
        sets = [(owner, self.parameters(owner, "meta_attributes")) for owner in self.lineage(resource)]
        sets.append(("the resource defaults", _pairs(self.root, "configuration/rsc_defaults/*")))
        found = ((values[name], f"`{name}={values[name]}` of {owner}") for owner, values in sets if name in values)
        return next(found, ("", ""))

    def operations(self, resource: str, action: str) -> list[dict[str, str]]:
        """Return the attributes of each operation ``action`` of ``resource``, with the defaults."""
        element, defaults = self._resources.get(resource), _pairs(self.root, "configuration/op_defaults/*")
        operations = () if element is None else element.iterfind("operations/op")
        return [defaults | op.attrib | _pairs(op, "*") for op in operations if op.get("name") == action]

    def operation_text(self, resource: str, action: str, pattern: str) -> str:
        """Return a phrase with the attributes of the operations ``action`` that begin with ``pattern``, or ""."""
        phrases = filter(None, (quoted(values, f"^(?:{pattern})") for values in self.operations(resource, action)))
        return (text := " and ".join(dict.fromkeys(phrases))) and f"{text} of the {action} of {resource}"

    def constraints(self, tag: str) -> Iterator[ET.Element]:
        """Yield the constraints with ``tag``, such as "rsc_location"."""
        return self.root.iterfind(f"configuration/constraints/{tag}")

    def node_attributes(self, node: str, kind: str = "instance_attributes") -> dict[str, str]:
        """Return the permanent and transient attributes of ``node``, or those of another ``kind``."""
        values = {"#uname": node}
        for element in (*self.root.iterfind("configuration/nodes/node"), *self.root.iterfind("status/node_state")):
            values |= _pairs(element, f".//{kind}") if element.get("uname") == node else {}
        return values

    def is_cleanly_down(self, node: str) -> bool:
        """Return whether ``node`` is offline as expected, so that the scheduler sees no need to fence it."""
        states = (state for state in self.root.iterfind("status/node_state") if state.get("uname") == node)
        return any(state.get("expected") == state.get("join") == "down" for state in states)

    def online_nodes(self) -> list[str]:
        """Return the members whose controller has joined, and the connected remote nodes."""
        return [
            state.get("uname", "")
            for state in self.root.iterfind("status/node_state")
            if state.get("in_ccm") not in (None, "false", "0")
            and (state.get("join") == "member" or state.get("remote_node"))
        ]

    def devices_for(self, node: str) -> list[str]:
        """Return the fence devices that name ``node`` as a target, or name no target."""

        def targets(device: str) -> list[str]:
            values = self.parameters(device)
            return re.findall(r"[\w.-]+", f"{values.get('pcmk_host_list', '')} {values.get('pcmk_host_map', '')}")

        return [device for device in self.with_agent("^stonith:") if node in (targets(device) or [node])]


class SchedulerInputs:
    """The CIBs that ``run`` saved: one from its start, and the input of each transition."""

    def __init__(self, run: RunRecord) -> None:
        self._folder = run.folder
        self._files = [(run.history.ready_ns, "cib-before.xml")]
        self._cibs: dict[str, Cib] = {}
        uses: Counter[tuple[str | None, str]] = Counter()
        for event in (event for event in run.decisions if event.kind == "transition.begin"):
            name, boots = event.input, run.history.boots(str(event.node))
            # A node that lost its power may use a name again. See ``NodeLogs.close``.
            key = event.node, f"{name} {sum(boot.t_ns < event.t_ns for boot in boots)}"
            uses[event.node, name] += not uses[key]
            uses[key] = 1
            prefix = f"{uses[event.node, name]}-" if uses[event.node, name] > 1 else ""
            self._files.append((event.t_ns, f"{event.node}/{prefix}{name}"))
        self._files.sort(key=lambda entry: entry[0])
        self.times_ns = [t_ns for t_ns, _ in self._files]

    def at(self, t_ns: int) -> Cib:
        """Return the latest readable CIB up to ``t_ns``, or else the one from the start."""
        names = [name for since_ns, name in reversed(self._files) if since_ns <= t_ns]
        return next((cib for cib in map(self._read, names) if cib.is_known), self._read("cib-before.xml"))

    def _read(self, name: str) -> Cib:
        if name not in self._cibs:
            self._cibs[name] = Cib(ET.Element("cib"))
            with contextlib.suppress(OSError, ValueError, ET.ParseError):
                content = read_run_file(private_folder(self._folder), f"{CLUSTER_FOLDER}/{name}")
                content = bz2.BZ2Decompressor().decompress(content, _MAX_BYTES) if name.endswith(".bz2") else content
                self._cibs[name] = Cib(ET.fromstring(content.decode()))
        return self._cibs[name]


def interval_s(interval: str) -> float:
    """Return the length of an operation's ``interval``. One in another notation counts as endless."""
    match = re.fullmatch(r"(\d{1,9}) ?(ms|s|m|h|)[a-z]*", interval)
    return int(match[1]) * {"ms": 0.001, "m": 60, "h": 3600}.get(match[2], 1) if match else _ENDLESS_S

"""The table of what each fault's impact predicts on each shipped topology. A test compares it with the code.

``python -m tools.reference.impacts > tests/faults/impacts.txt`` writes it. Review every changed line.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from textwrap import wrap
from typing import Any

from fenceline.faults import FAULTS
from fenceline.faults.samples import RoleMap, fault_from_sample, samples
from fenceline.impacts import common_impacts
from fenceline.impacts.survivability import affects_service, exemption_reason, legitimate_victims
from fenceline.model.impact import Impact
from fenceline.model.load import TOPOLOGY_DIR, load_topology, load_with_overrides
from fenceline.model.topology import Topology

_REQUIRED = "required"
_RESULT_INDENT, _TOPOLOGY_INDENT = " " * 4, " " * 8
_LUNS = [{"name": "www", "size": "64M"}, *({"name": name, "size": "4M", "filesystem": None} for name in "abc")]
#: Overrides for web-iscsi-sbd.
THREE_SBD_DISKS = {"storage": {"iscsi": {"luns": _LUNS}}, "fencing": {"sbd": {"luns": list("abc")}}}


def shipped_topologies() -> dict[str, Topology]:
    """Return the topologies that ship with Fenceline, by name, and one from which SBD can spare a disk."""
    shipped = {path.stem: load_topology(str(path)) for path in sorted(TOPOLOGY_DIR.glob("*.yaml"))}
    return shipped | {"three-sbd-disks": load_with_overrides("web-iscsi-sbd", (), THREE_SBD_DISKS, "the table")}


def shipped_faults() -> list[str]:
    """Return the names of the faults that ship with Fenceline."""
    return [name for name, cls in FAULTS.items() if cls.__module__.startswith("fenceline.faults.")]


def describe_impact(roles: RoleMap, fault: Any) -> str:
    """Return one line that says what is required and what is exempt under a fault."""
    topology, impact = roles.topology, fault.impact(roles.topology)
    exemption = _exemption(roles, impact)
    entries = [exemption or _REQUIRED]
    for role in ("active", "standby"):
        node_lost = common_impacts.machine_lost(topology, roles.nodes[role])
        combined = _exemption(roles, impact | node_lost)
        if combined and not exemption and not _exemption(roles, node_lost):
            entries.append(f"without {role} {combined}")
    victims = legitimate_victims(topology, impact)
    fenceable = victims if topology.fencing.method != "none" else frozenset()
    if fenceable:
        entries.append(f"may be fenced: {_node_list(roles, fenceable)}")
    if impact.unmanaged or impact.unmanaged_on:
        entries.append("unmanaged")
    elif not exemption:
        affected = frozenset(
            node
            for node in topology.preferred_nodes(roles.service)
            if affects_service(topology, roles.service, node, impact, victims)
        )
        if affected - fenceable:
            entries.append(f"may be interrupted on {_node_list(roles, affected)}")
    return _with_roles(roles, "; ".join([*entries, *_extra_times(roles, impact)]))


def _with_roles(roles: RoleMap, text: str) -> str:
    """Replace the topology's node names with their roles."""
    for role, name in roles.nodes.items():
        text = re.sub(rf"(?<![\w-]){re.escape(name)}(?![\w-]|\.\w)", f"<{role}>", text)
    return text.replace("<", "").replace(">", "")


def _extra_times(roles: RoleMap, impact: Impact) -> Iterator[str]:
    everywhere_s = impact.delay_s([roles.service], ())
    if everywhere_s:
        yield f"{everywhere_s:g} s longer"
    for node in roles.topology.service_nodes:
        actions_s = sum(entry[3] for entry in impact.slower_actions if entry[:2] == (roles.service, node))
        if local_s := impact.delay_s([roles.service], [node]) - everywhere_s + actions_s:
            yield f"{local_s:g} s longer on {node}"
    for seconds in sorted({seconds for _, seconds in impact.fencing_slower}):
        nodes = frozenset(node for node, extra_s in impact.fencing_slower if extra_s == seconds)
        target = _node_list(roles, nodes) if nodes < frozenset(roles.topology.service_nodes) else "any node"
        yield f"{seconds:g} s longer if {target} is fenced"


def _node_list(roles: RoleMap, nodes: frozenset[str]) -> str:
    return ", ".join(node for node in roles.nodes.values() if node in nodes)


def _exemption(roles: RoleMap, impact: Impact) -> str:
    reason = exemption_reason(roles.topology, roles.service, impact)
    return f"exempt ({reason})" if reason else ""


def table_lines() -> Iterator[str]:
    """Yield the plain table: each fault with example parameters, its results, and the topologies that have each."""
    role_maps = {name: RoleMap(topology) for name, topology in shipped_topologies().items()}
    for name in shipped_faults():
        for sample in samples(FAULTS[name]):
            topologies_by_result: dict[str, list[str]] = {}
            for topology_name, roles in role_maps.items():
                fault = fault_from_sample(roles, name, sample)
                if fault is not None:
                    topologies_by_result.setdefault(describe_impact(roles, fault), []).append(topology_name)
            yield f"{name} {sample.partition('?')[0]}".rstrip().replace("{", "").replace("}", "")
            for result, topology_names in topologies_by_result.items():
                yield _RESULT_INDENT + result
                yield from wrap(
                    " ".join(topology_names),
                    120,
                    initial_indent=_TOPOLOGY_INDENT,
                    subsequent_indent=_TOPOLOGY_INDENT,
                    break_on_hyphens=False,
                )


if __name__ == "__main__":
    print("\n".join(table_lines()))

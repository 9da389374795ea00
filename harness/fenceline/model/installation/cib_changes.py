"""Changes to a Pacemaker configuration, as commands of pcs and of crmsh. See pcs(8) and crm(8)."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Change:
    """A change of the CIB.

    Attributes:
        pcs: The pcs command.
        crm: The same as a crm command, or "" if there is none.
        is_mechanical: Whether it can be applied to the test cluster's CIB without a decision by the administrator.
    """

    pcs: str
    crm: str
    is_mechanical: bool = True


def _change(pcs: list[str], crm: list[str], is_mechanical: bool = True) -> Change:
    return Change(shlex.join(["pcs", *pcs]), shlex.join(["crm", *crm]), is_mechanical)


def set_property(name: str, value: str, is_mechanical: bool = True) -> Change:
    """Set a cluster property."""
    return _change(["property", "set", f"{name}={value}"], ["configure", "property", f"{name}={value}"], is_mechanical)


def set_parameter(resource: str, name: str, value: str, is_fence_device: bool = False) -> Change:
    """Set a parameter of a resource's agent."""
    command = "stonith" if is_fence_device else "resource"
    return _change(
        [command, "update", resource, f"{name}={value}"], ["resource", "param", resource, *_crm_assignment(name, value)]
    )


def set_meta_attribute(resource: str, name: str, value: str, is_fence_device: bool = False) -> Change:
    """Set a meta attribute of a resource."""
    pcs = ["stonith", "update", resource, "meta"] if is_fence_device else ["resource", "meta", resource]
    return _change([*pcs, f"{name}={value}"], ["resource", "meta", resource, *_crm_assignment(name, value)])


def _crm_assignment(name: str, value: str) -> list[str]:
    return ["set", name, value] if value else ["delete", name]


def _assignments(options: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in options.items() if value]


def set_default(name: str, value: str, of_operations: bool) -> Change:
    """Set the default of a meta attribute of all resources, or of an option of all operations."""
    pcs, crm = (["op", "defaults"], "op_defaults") if of_operations else (["defaults"], "rsc_defaults")
    return _change(["resource", *pcs, "update", f"{name}={value}"], ["configure", crm, f"{name}={value}"])


def set_operation(
    resource: str, action: str, present: Mapping[str, str], options: Mapping[str, str], is_fence_device: bool
) -> Change:
    """Change the ``options`` of the operation that has the ``present`` ones. pcs replaces the whole operation."""
    command = "stonith" if is_fence_device else "resource"
    pcs = shlex.join(["pcs", command, "update", resource, "op", action, *_assignments({**present, **options})])
    # crmsh only changes values, and finds an operation by its name alone.
    if "role" in present or not all(name in present and value for name, value in options.items()):
        return Change(pcs, "")
    commands = (["crm", "configure", "set", f"{resource}.{action}.{name}", value] for name, value in options.items())
    return Change(pcs, " && ".join(map(shlex.join, commands)))


def add_operation(resource: str, action: str, options: Mapping[str, str], is_fence_device: bool) -> Change:
    """Add an operation that the resource lacks."""
    change = set_operation(resource, action, {}, options, is_fence_device)
    if action != "monitor" or set(options) != {"interval"}:
        return change
    return Change(change.pcs, shlex.join(["crm", "configure", "monitor", resource, options["interval"]]))


def add_ping(name: str, parameters: Mapping[str, str], monitor: Mapping[str, str]) -> Change:
    """Add a clone of ocf:pacemaker:ping."""
    words = [*_assignments(parameters), "op", "monitor", *_assignments(monitor)]
    pcs = ["pcs", "resource", "create", name, "ocf:pacemaker:ping", *words, "clone"]
    primitive = shlex.join(["primitive", name, "ocf:pacemaker:ping", "params", *words])
    crm = shlex.join(["printf", r"%s\n", primitive, f"clone {name}-clone {name}"]) + " | crm configure load update -"
    return Change(shlex.join(pcs), crm)


def add_location_rule(name: str, resource: str, rule: list[str]) -> Change:
    """Add the location constraint ``name``. ``rule`` is score=SCORE or score-attribute=NAME, and an expression."""
    score, *expression = rule
    crm_score = score.partition("=")[2].replace("INFINITY", "inf")
    return _change(
        ["constraint", "location", resource, "rule", f"constraint-id={name}", *rule],
        ["configure", "location", name, resource, "rule", f"{crm_score}:", *expression],
    )


def add_monitor(resource: str, interval_s: int, role: str = "") -> Change:
    """Add a recurring monitor, for every role or for one."""
    options = [f"interval={interval_s}s", *([f"role={role}"] if role else [])]
    # pcs refuses a second monitor unless it is forced.
    return _change(
        ["resource", "op", "add", resource, "monitor", *options, "--force"],
        ["configure", "monitor", f"{resource}:{role}" if role else resource, f"{interval_s}s"],
    )


def remove_constraint(constraint: str) -> Change:
    """Remove a constraint."""
    return _change(["constraint", "remove", constraint], ["configure", "delete", constraint])


def add_colocation(dependent: str, primary: str, is_promoted: bool = False) -> Change:
    """Keep ``dependent`` on the node of ``primary``, or of its promoted instance."""
    pcs_target, crm_target = (["Promoted", primary], f"{primary}:Promoted") if is_promoted else ([primary], primary)
    return _change(
        ["constraint", "colocation", "add", dependent, "with", *pcs_target, "INFINITY"],
        ["configure", "colocation", f"{dependent}-with-{primary}", "inf:", dependent, crm_target],
    )


def add_order(first: str, then: str, is_promoted: bool = False) -> Change:
    """Start ``then`` after ``first`` has started, or has been promoted."""
    action = "promote" if is_promoted else "start"
    return _change(
        ["constraint", "order", action, first, "then", "start", then],
        ["configure", "order", f"{then}-after-{first}", "Mandatory:", f"{first}:{action}", f"{then}:start"],
    )

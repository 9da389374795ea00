"""Recommended changes to a Pacemaker configuration, as commands of pcs and of crmsh. See pcs(8) and crm(8)."""

from __future__ import annotations

import shlex
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Change:
    """A change that removes a problem.

    Attributes:
        pcs: The pcs command.
        crm: The same as a crm command.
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
        [command, "update", resource, f"{name}={value}"], ["resource", "param", resource, "set", name, value]
    )


def set_meta_attribute(resource: str, name: str, value: str) -> Change:
    """Set a meta attribute of a resource."""
    return _change(
        ["resource", "meta", resource, f"{name}={value}"], ["resource", "meta", resource, "set", name, value]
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

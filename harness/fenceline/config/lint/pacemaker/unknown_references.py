"""Rules for references to resources, nodes and templates that do not exist, and for missing parameters."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_STANDBY, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.misspelled_options import misspelled_options
from fenceline.config.source.source_config import CibConfig, SourceConfig


def unknown_nodes(config: SourceConfig, constraint: Element) -> list[str]:
    """Return the node names in ``constraint`` that are not nodes of the cluster."""
    known = config.known_nodes
    named = [
        constraint.get("node"),
        *(
            expression.get("value")
            for expression in constraint.walk()
            if expression.get("attribute") == "#uname" and expression.get("operation") == "eq"
        ),
    ]
    return [name for name in named if name and known and name.lower() not in known]


@cib_rule(
    "constraint-unknown-reference",
    "Pacemaker Explained, constraints: a constraint on an unknown resource has no effect",
    SHOWN_BY_STANDBY,
)
def check_constraint_references(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint names a resource or node that does not exist."""
    cib = config.cib
    known = {
        element.get("id"): element
        for block in cib.root.all("resources", "tags")
        for element in block.walk()
        if element.get("id")
    }
    unread = config.unread_statements.values()  # such a statement may define the resource
    constraints_by_resource: dict[str, list[Element]] = {}
    for constraint in (constraint for block in cib.as_written.all("constraints") for constraint in block.children):
        names = [constraint.get(attribute) for attribute in ("rsc", "with-rsc", "first", "then")]
        for name in dict.fromkeys([*names, *(ref.get("id") for ref in constraint.walk() if ref.tag == "resource_ref")]):
            if name:
                constraints_by_resource.setdefault(name, []).append(constraint)
    dangling: dict[str, list[Element]] = {}
    for name, users in constraints_by_resource.items():
        if name in known or any(name in line for line in unread):
            continue
        intended = intended_name(name, known)
        # If no constraint uses the similar name, the resource's own name may be the typo.
        locations = [cib.at(known[intended])] if intended and intended not in constraints_by_resource else []
        yield diagnostic_at(
            *map(cib.at, users),
            *locations,
            message=(
                f"{', '.join(constraint.get('id') for constraint in users)}: there is no resource "
                f"{name}{f' (did you mean {intended}?)' if intended else ''}: the constraint has no effect"
            ),
        )
        dangling[name] = users
    for constraint in cib.constraints("rsc_location"):
        nodes = (
            []
            if any(constraint.get("id") == user.get("id") for users in dangling.values() for user in users)
            else unknown_nodes(config, constraint)
        )
        if nodes:
            expressions = [cib.at(element) for element in constraint.walk() if element.get("value") in nodes]
            yield diagnostic_at(
                *expressions,
                cib.at(constraint),
                message=(
                    f"{constraint.get('id')}: there is no node {' and no '.join(nodes)} (nodes: "
                    f"{', '.join(config.members)}): the constraint has no effect"
                ),
            )


#: {agent: the parameters that its metadata requires}
_REQUIRED_PARAMETERS = {
    "IPaddr2": ("ip",),
    "Filesystem": ("device", "directory"),
    "LVM-activate": ("vgname", "vg_access_mode"),
    "drbd": ("drbd_resource",),
    "exportfs": ("clientspec", "directory"),
    "VirtualDomain": ("config",),
    "db2": ("instance",),
    "SAPInstance": ("InstanceName",),
    "iSCSITarget": ("iqn",),
    "oracle": ("sid",),
    "oralsnr": ("sid",),
    "iSCSILogicalUnit": ("target_iqn", "lun", "path"),
    "iscsi": ("portal", "target"),
    "ping": ("host_list",),
    "ethmonitor": ("interface",),
    "SAPHana": ("SID", "InstanceNumber"),
    "SAPHanaTopology": ("SID", "InstanceNumber"),
    "galera": ("wsrep_cluster_address",),
    "ZFS": ("pool",),
    "CTDB": ("ctdb_recovery_lock",),
    "portblock": ("protocol", "portno", "action"),
}


@cib_rule("parameter-missing", "the agent's metadata: required parameters; resource templates", SHOWN_BY_POWER_LOSS)
def check_required_parameters(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource lacks a required parameter, or names a template that does not exist."""
    cib = config.cib
    templates = [primitive.get("id") for primitive in cib.as_written.walk() if primitive.tag == "template"]
    defined = f" (defined: {', '.join(templates)})" if templates else ""
    for primitive in cib.as_written.walk():
        if primitive.tag == "primitive" and primitive.get("template") and primitive.get("template") not in templates:
            yield diagnostic_at(
                cib.at(primitive),
                message=(
                    f"{primitive.get('id')}: there is no template {primitive.get('template')}{defined}: the resource "
                    "has no agent"
                ),
            )
    for resource in cib.resources:
        names = [
            name
            for name in _REQUIRED_PARAMETERS.get(resource.type, ())
            if name not in resource.parameters and resource.provider in ("heartbeat", "linbit", "pacemaker", "suse")
        ]
        # option-misspelt reports a misspelled parameter.
        if names and not set(names) & misspelled_options(config).keys():
            yield diagnostic_at(
                resource.location,
                *(location for _, location in list(resource.parameters.values())[:1]),
                message=(
                    f"{resource.id} ({resource.agent}) lacks the required parameter {', '.join(names)}: it never starts"
                ),
            )

"""Convert corosync.conf: the timing, quorum and links that a CIB lacks. See corosync.conf(5) and votequorum(5)."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.convert.pacemaker.votequorum import import_quorum
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.corosync import (
    count_links,
    is_ring_address_key,
    node_names,
    nodelist_nodes,
    note_unknown_options,
    value_of,
    values_of,
)
from fenceline.config.formats.names import is_address
from fenceline.config.formats.source import Source
from fenceline.model.units import format_duration, parse_duration

#: Options that are converted, or irrelevant because the test network has its own addresses. Any other option gets the
#: note "not expressed", which means that the topology has no equivalent.
_KNOWN_OPTIONS = {
    "totem": {
        "version",
        "cluster_name",
        "interface",
        "ip_version",
        "secauth",
        "crypto_cipher",
        "crypto_hash",
        "token",
        "token_coefficient",
        "consensus",
        "join",
        "transport",
        "rrp_mode",
        "link_mode",
        "nodeid",
        "clear_node_high_bit",
    },
    "interface": {"ringnumber", "linknumber", "bindnetaddr", "mcastaddr", "mcastport", "broadcast", "ttl", "member"},
    "node": {"name", "nodeid", "quorum_votes"},
}
#: Sections that do not affect how the cluster reacts to failures.
_IRRELEVANT_SECTIONS = ("logging", "system", "aisexec", "amf", "uidgid", "compatibility:")
MAX_VOTES = 16  # per node, in a topology


def import_corosync(draft: Draft, source: Source, root: Directive, ids: Mapping[str, str]) -> int:
    """Add timing and quorum to the stack of ``draft``, and return the number of heartbeat networks.

    ``ids`` is {node id: node} from the CIB. Nodes that the draft already has keep their names.

    Raises:
        FencelineError: If a value is invalid.
    """
    stack, links = draft.raw["stack"], count_links(draft, source, root, nodelist_nodes(root))
    nodes = [(source, node) for node in nodelist_nodes(root)]
    ids = _match_nodes(draft, nodes, ids)
    for block in root.children:
        if block.name == "totem":
            _import_totem(draft, source, block, stack, len(nodes))
            for directive in () if draft.link_addresses else block.all("interface"):
                if is_address(value_of(directive, "bindnetaddr")):
                    draft.link_addresses[value_of(directive, "bindnetaddr")] = source.at(directive.line)
        elif block.name == "quorum" and not _has_provider(block):
            for directive in block.body or ():
                draft.note(
                    source.at(directive.line),
                    f"quorum: {' '.join(directive.words)}: no effect without a quorum provider",
                )
        elif block.name == "quorum":
            import_quorum(draft, source, block, stack, nodes, ids)
        elif block.name == "service" and "pacemaker" in block.flat():
            draft.note(
                source.at(block.line), "pacemaker as a Corosync plugin: the topology runs it as a separate daemon"
            )
        elif block.name not in ("nodelist", *_IRRELEVANT_SECTIONS):
            draft.note(source.at(block.line), f"{' '.join(block.words)}: not expressed")
    if "token" not in stack:
        _import_totem(draft, source, Directive(("totem",), 0, []), stack, len(nodes))
    if not any(map(_has_provider, root.all("quorum"))):
        quorum = stack.setdefault("quorum", {})
        if "policy" not in quorum:
            quorum["policy"] = "two_node" if len(draft.cluster_nodes) == 2 else "majority"
            draft.note(source.name, f"there is no quorum provider: quorum {quorum['policy']}")
    _import_votes(draft, nodes, ids)
    if links > 8:
        draft.note(source.name, f"{links} links: only 8 are kept")
    return min(links, 8)


def _has_provider(quorum: Directive) -> bool:
    """Return whether the quorum section names a provider."""
    return any(directive.value for directive in quorum.all("provider", "provider:"))


def _match_nodes(draft: Draft, nodes: Sequence[tuple[Source, Directive]], ids: Mapping[str, str]) -> dict[str, str]:
    """Match each nodelist entry to a node of the draft: by name, by id, or by elimination.

    Returns:
        {node id in the nodelist: node}
    """
    unmatched, unknown = list(draft.cluster_nodes), []
    draft_has_nodes = bool(unmatched)
    for source, node in nodes:
        names, location = node_names(node), source.at(node.line)
        draft.link_addresses.update((name, location) for name in names if is_address(name))
        match = _draft_node(draft, node, ids)
        # Without a nodeid, Corosync derives one from the address.
        match = match or next(
            (ids[number] for name in names for number in _derived_node_ids(name) if number in ids), None
        )
        if match is None or match not in unmatched:
            unknown.append((location, names))
        else:
            unmatched.remove(match)
            for name in names:
                draft.alias(name, match)
        for directive in node.body or ():
            key = directive.name.rstrip(":")
            if key not in _KNOWN_OPTIONS["node"] and not is_ring_address_key(key):
                draft.note(source.at(directive.line), f"node: {' '.join(directive.words)}: not expressed")
    for machine in unmatched if nodes and ids and not unknown else ():
        draft.note(nodes[0][0].name, f"{machine} is not in the nodelist: the topology makes it a regular node")
    by_order = not ids and len(unmatched) == len(unknown) > 1
    for location, names in unknown:
        if by_order:
            # The name alpha-hb suggests the node alpha. An address gives no such hint.
            by_prefix = [
                candidate
                for candidate in unmatched
                if any(name.lower().startswith(candidate.lower()) for name in names)
            ]
            if not by_prefix:
                draft.note(location, f"{' '.join(names)} is assumed to be {unmatched[0]}, going by their order")
            machine = (by_prefix or unmatched)[0]
            unmatched.remove(machine)
            for name in names:
                draft.alias(name, machine)
        elif not draft_has_nodes and names:
            machine = draft.node(names[0], location)
            for name in names:
                draft.alias(name, machine)
        elif len(unmatched) == len(unknown) == 1:
            for name in names:
                draft.alias(name, unmatched[0])
        else:
            draft.note(location, f"{' '.join(names) or 'a node'} is not a node of the CIB: left out")
    return {
        number: member
        for _, node in nodes
        if (number := value_of(node, "nodeid")) and (member := _draft_node(draft, node, ids))
    }


def _draft_node(draft: Draft, node: Directive, ids: Mapping[str, str]) -> str | None:
    """Return the draft's node for a nodelist entry, by name or id."""
    return next((machine for name in node_names(node) if (machine := draft.known_node(name))), None) or ids.get(
        value_of(node, "nodeid")
    )


def _import_votes(draft: Draft, nodes: Sequence[tuple[Source, Directive]], ids: Mapping[str, str]) -> None:
    """Copy ``quorum_votes`` to the nodes, if the quorum policy supports weighted votes."""
    supports_votes = draft.raw["stack"]["quorum"]["policy"] == "majority"
    for source, node in nodes:
        setting, machine = values_of(node).get("quorum_votes"), _draft_node(draft, node, ids)
        if setting is None or setting.value == "1":
            continue
        votes = draft.parse_number(setting.value, source.at(setting.line))
        is_kept = supports_votes and machine is not None and votes <= MAX_VOTES
        if is_kept:
            draft.raw["nodes"][machine]["votes"] = votes
        draft.note(
            source.at(node.line),
            f"{machine or 'a node'} has {votes} votes: "
            f"{'kept' if is_kept else 'every node has one vote in the topology'}",
        )


def _derived_node_ids(address: str) -> tuple[str, ...]:
    """Return the node ids that Corosync may derive from an IPv4 ``address``."""
    try:
        packed = ipaddress.IPv4Address(address).packed
    except ValueError:
        return ()
    return tuple(
        str(number)
        for order in ("big", "little")
        for value in [int.from_bytes(packed, order)]
        for number in (value, value & 0x7FFFFFFF)
    )


def _is_corosync_3(totem: Directive) -> bool:
    """Return whether ``totem`` uses options of Corosync 3, which has different defaults."""
    keys = {*values_of(totem), *(key for interface in totem.all("interface") for key in values_of(interface))}
    return value_of(totem, "transport") == "knet" or any(
        key in ("link_mode", "crypto_model", "linknumber") or key.startswith("knet_") for key in keys
    )


def _import_totem(draft: Draft, source: Source, block: Directive, stack: dict[str, Any], node_count: int) -> None:
    values = values_of(block)
    for key in ("token", "consensus", "join"):
        if key in values:
            milliseconds = draft.parse_number(values[key].value, source.at(values[key].line))
            stack[key] = format_duration(milliseconds / 1000)
    if "token" not in values and "token" not in stack:
        stack["token"], since = ("3s", "since") if _is_corosync_3(block) else ("1s", "before")
        draft.note(source.at(block.line), f"totem has no token: {stack['token']}, corosync's own default {since} 3.1")
    extra_ms = draft.parse_number(value_of(block, "token_coefficient") or "650", source.at(block.line)) * (
        node_count - 2
    )
    if extra_ms > 0:  # the configured token applies to two nodes
        configured = stack["token"]
        stack["token"] = format_duration(parse_duration(configured) + extra_ms / 1000)
        location = source.at((values.get("token") or block).line)
        draft.note(
            location,
            f"token {configured}: {stack['token']} for {node_count} nodes: Corosync adds token_coefficient for each"
            " above two",
        )
    default = "on" if not _is_corosync_3(block) else "off"
    if (value_of(block, "crypto_cipher") or {"off": "none"}.get(value_of(block, "secauth") or default)) == "none":
        stack["secauth"] = False
        if (configured := values.get("crypto_hash")) and configured.value != "none":
            draft.note(
                source.at(configured.line),
                f"crypto_hash {configured.value} without a crypto_cipher: messages are signed but not encrypted: the "
                "topology does neither",
            )
    for key, default in (("transport", "knet"), ("rrp_mode", "passive"), ("link_mode", "passive")):
        if key in values and values[key].value not in (default, "none"):
            draft.note(source.at(values[key].line), f"{key} {values[key].value}: replaced by {default}")
    for interface in block.all("interface"):
        note_unknown_options(draft, source, interface, _KNOWN_OPTIONS["interface"])
    note_unknown_options(draft, source, block, _KNOWN_OPTIONS["totem"])


register_file_kind(
    FileKind(
        name="corosync.conf",
        order=90,
        required_files="a CIB (cibadmin --query) and corosync.conf",
        pattern=re.compile(
            r"^\s*((totem|nodelist|quorum|logging|interface|aisexec|service|amf|uidgid|system|resources|"
            r"nozzle|event)\s*\{|compatibility:)",
            re.MULTILINE,
        ),
    )
)

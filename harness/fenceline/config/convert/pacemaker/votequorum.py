"""Convert the quorum section of corosync.conf; see votequorum(5) and corosync-qdevice(8)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.corosync import note_unknown_options, value_of, values_of
from fenceline.config.formats.source import Source
from fenceline.model.units import format_duration

QUORUM_HOST = "quorum-host"
#: {timeout of a quorum device: (its key in a topology, Corosync's default in ms)}
_DEVICE_TIMES = {"timeout": ("device_timeout", 10_000), "sync_timeout": ("sync_timeout", 30_000)}
_KNOWN_OPTIONS = frozenset({"provider", "two_node", "wait_for_all", "device", "expected_votes"})
_KNOWN_NET_OPTIONS = frozenset({"host", "algorithm", "tls", "tie_breaker", "connect_timeout"})
#: Options for the majority policy: {option: the option that it requires}.
_MAJORITY_OPTIONS = {
    "auto_tie_breaker": "",
    "auto_tie_breaker_node": "auto_tie_breaker",
    "last_man_standing": "",
    "last_man_standing_window": "last_man_standing",
}


def import_quorum(
    draft: Draft,
    source: Source,
    block: Directive,
    stack: dict[str, Any],
    nodes: Sequence[tuple[Source, Directive]],
    ids: Mapping[str, str],
) -> None:
    """Convert the quorum ``block`` into ``stack``. ``ids`` is {node id: node}.

    Raises:
        FencelineError: If a value is invalid.
    """
    values = values_of(block)
    quorum = stack.setdefault("quorum", {})
    two_node = _is_on(draft, source, values, "two_node")
    # votequorum enables wait_for_all by default only with two_node, even if two_node has no other effect.
    quorum["wait_for_all"] = _is_on(draft, source, values, "wait_for_all") if "wait_for_all" in values else two_node
    reason = _why_two_node_is_ignored(block, len(draft.cluster_nodes)) if two_node else ""
    if reason:
        draft.note(source.at(values["two_node"].line), f"two_node {values['two_node'].value}: {reason}")
    quorum["policy"] = "two_node" if two_node and not reason else "majority"
    expected = values.get("expected_votes")
    listed = sum(
        int(node_votes) if (node_votes := value_of(node, "quorum_votes")).isdecimal() else 1 for _, node in nodes
    )
    votes = (listed or len(draft.cluster_nodes)) + sum(_device_votes(draft, device) for device in block.all("device"))
    if expected and draft.parse_number(expected.value, source.at(expected.line)) != votes:
        draft.note(
            source.at(expected.line),
            f"expected_votes {expected.value}: the topology expects the actual number of votes, {votes}",
        )
    for device in block.all("device"):
        del quorum["wait_for_all"]
        if "wait_for_all" in values:
            draft.note(
                source.at(values["wait_for_all"].line),
                f"wait_for_all {values['wait_for_all'].value}: the quorum device determines this setting",
            )
        _import_device(draft, source, device, quorum, ids)
        break
    else:
        _import_majority_options(draft, source, values, quorum, ids, listed)
    note_unknown_options(
        draft,
        source,
        block,
        _KNOWN_OPTIONS
        | {
            key
            for key in values.keys() & _MAJORITY_OPTIONS.keys()
            if quorum["policy"] == "majority" or values[key].value == "0"
        },
    )


def _is_on(draft: Draft, source: Source, values: Mapping[str, Directive], key: str) -> bool:
    """Return whether the option ``key`` is set to a number other than 0."""
    return key in values and draft.parse_number(values[key].value, source.at(values[key].line)) != 0


def _device_votes(draft: Draft, device: Directive) -> int:
    """Return the number of votes that the algorithm of a quorum device requires."""
    return (
        max(1, len(draft.cluster_nodes) - 1)
        if any(value_of(net, "algorithm") == "lms" for net in device.all("net"))
        else 1
    )


def _why_two_node_is_ignored(quorum: Directive, nodes: int) -> str:
    """Return why votequorum ignores ``two_node``, or "" if it does not."""
    if next(quorum.all("device"), None):
        return "Corosync refuses to start with both this and a quorum device: in the topology, the device decides"
    if value_of(quorum, "auto_tie_breaker") not in ("", "0"):
        return "Corosync disables it because auto_tie_breaker is set, which decides instead"
    return "" if nodes == 2 else f"without effect, as there are {nodes} nodes: more than half of them are needed"


def _import_majority_options(
    draft: Draft,
    source: Source,
    values: Mapping[str, Directive],
    quorum: dict[str, Any],
    ids: Mapping[str, str],
    votes: int,
) -> None:
    """Convert the options that apply without a quorum device. ``votes`` is the total of the nodelist."""
    if quorum["policy"] != "majority":
        return
    last_man_standing = _is_on(draft, source, values, "last_man_standing")
    for key, needed in _MAJORITY_OPTIONS.items():
        if needed and key in values and not _is_on(draft, source, values, needed):
            draft.note(source.at(values[key].line), f"{key} {values[key].value}: without effect, as {needed} is off")
    if _is_on(draft, source, values, "auto_tie_breaker"):
        node = values.get("auto_tie_breaker_node")
        if votes % 2 and not quorum["wait_for_all"]:
            effect = "Corosync refuses to start" if last_man_standing else "Corosync switches it off"
            draft.note(
                source.at(values["auto_tie_breaker"].line),
                f"auto_tie_breaker with {votes} votes and without wait_for_all: {effect}: it is off in the topology",
            )
        else:
            quorum["auto_tie_breaker"] = _tie_breaker(draft, source, node, ids) if node else "lowest"
    if last_man_standing:
        quorum["last_man_standing"] = True
        if window := values.get("last_man_standing_window"):
            quorum["last_man_standing_window"] = _duration_from_ms(draft, source, window)


def _duration_from_ms(draft: Draft, source: Source, directive: Directive) -> str:
    """Convert a value in milliseconds to a duration of a topology, at least 100 ms."""
    return format_duration(max(draft.parse_number(directive.value, source.at(directive.line)), 100) / 1000)


def _tie_breaker(draft: Draft, source: Source, directive: Directive, ids: Mapping[str, str]) -> str:
    """Return the tie breaker: lowest, highest or a node. Only the first id of a list is used."""
    choice = "".join(directive.words[1:2])
    tie_breaker = choice if choice in ("lowest", "highest") else ids.get(choice)
    if tie_breaker is None:
        draft.note(source.at(directive.line), f"{' '.join(directive.words)}: no node has that id: replaced by lowest")
    elif len(directive.words) > 2:
        draft.note(source.at(directive.line), f"{' '.join(directive.words)}: only the first id is used")
    return tie_breaker or "lowest"


def _import_device(
    draft: Draft, source: Source, device: Directive, quorum: dict[str, Any], ids: Mapping[str, str]
) -> None:
    quorum.update(policy="qdevice", device=draft.helper_node(QUORUM_HOST, "quorum-device"))
    device_options = values_of(device)
    for key, (topology_key, default_ms) in _DEVICE_TIMES.items():
        quorum[topology_key] = _duration_from_ms(
            draft, source, device_options.get(key) or Directive((key, str(default_ms)), device.line)
        )
    votes = device_options.get("votes")
    for net in device.all("net"):
        net_options = values_of(net)
        if "tie_breaker" in net_options:
            quorum["tie_breaker"] = _tie_breaker(draft, source, net_options["tie_breaker"], ids)
        if "connect_timeout" in net_options:
            quorum["connect_timeout"] = _duration_from_ms(draft, source, net_options["connect_timeout"])
        if "algorithm" in net_options and net_options["algorithm"].value in ("ffsplit", "lms"):
            quorum["algorithm"] = net_options["algorithm"].value
        elif "algorithm" in net_options:
            draft.note(
                source.at(net_options["algorithm"].line),
                f"algorithm {net_options['algorithm'].value}: replaced by ffsplit",
            )
        if "host" in net_options:
            kept = ", ".join(
                f"{key} {directive.value}"
                for key, directive in {**net_options, **device_options}.items()
                if key in ("tie_breaker", "connect_timeout", *_DEVICE_TIMES)
            )
            draft.note(
                source.at(net_options["host"].line),
                f"the quorum device {net_options['host'].value}: the machine "
                f"{QUORUM_HOST}{f', keeping {kept}' if kept else ''}",
            )
        note_unknown_options(draft, source, net, _KNOWN_NET_OPTIONS)
    if votes and votes.value != str(_device_votes(draft, device)):
        draft.note(
            source.at(votes.line), f"device: {' '.join(votes.words)}: not expressed: the algorithm determines the votes"
        )
    for directive in device.body or ():
        if directive.name == "heuristics":
            for line in () if value_of(directive, "mode") in ("", "off") else directive.body or ():  # off by default
                draft.note(
                    source.at(line.line),
                    f"heuristics: {' '.join(line.words)}: not expressed: the quorum device decides by connectivity "
                    "alone",
                )
        elif directive.name.rstrip(":") not in ("votes", "model", "net", *_DEVICE_TIMES):
            draft.note(source.at(directive.line), f"device: {' '.join(directive.words)}: not expressed")
    model = values_of(device).get("model")
    if model and model.value != "net":
        draft.note(source.at(model.line), f"quorum device of the model {model.value}: replaced by qnetd")

"""The section quorum of a corosync.conf: who goes on after a split; see votequorum(5), corosync-qdevice(8)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.corosynclinks import say_unread, value_of, values_of
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.model.units import format_duration

QUORUM_HOST = "quorum-host"
#: {a quorum device's time: (its word in a topology, its default in corosync.conf's ms)}.
_DEVICE_TIMES = {"timeout": ("device_timeout", 10_000), "sync_timeout": ("sync_timeout", 30_000)}
_READ = frozenset({"provider", "two_node", "wait_for_all", "device", "expected_votes"})
_READ_OF_NET = frozenset({"host", "algorithm", "tls", "tie_breaker", "connect_timeout"})
#: Where the policy is a majority: {word: the one without which it means nothing}.
_ALONE = {"auto_tie_breaker": "", "auto_tie_breaker_node": "auto_tie_breaker", "last_man_standing": "",
          "last_man_standing_window": "last_man_standing"}


def import_quorum(draft: Draft, source: Source, block: Directive, stack: dict[str, Any],
                  nodes: Sequence[tuple[Source, Directive]], ids: Mapping[str, str]) -> None:
    """Puts what ``block`` says of the votes of ``nodes`` into ``stack``; ``ids``: {nodeid: machine}.

    Raises:
        FencelineError: a value is none.
    """
    values = values_of(block)
    quorum = stack.setdefault("quorum", {})
    two_node = _is_on(draft, source, values, "two_node")
    # votequorum's default: only two_node brings it along, even where it is of no use otherwise
    quorum["wait_for_all"] = _is_on(draft, source, values, "wait_for_all") if "wait_for_all" in values else two_node
    why = _without_two_node(block, len(draft.cluster_nodes)) if two_node else ""
    if why:
        draft.note(source.at(values["two_node"].line), f"two_node {values['two_node'].value}: {why}")
    quorum["policy"] = "two_node" if two_node and not why else "majority"
    expected = values.get("expected_votes")
    listed = sum(int(told) if (told := value_of(node, "quorum_votes")).isdigit() else 1 for _, node in nodes)
    votes = (listed or len(draft.cluster_nodes)) + sum(_device_votes(draft, device) for device in block.all("device"))
    if expected and draft.parse_number(expected.value, source.at(expected.line)) != votes:
        draft.note(source.at(expected.line), f"expected_votes {expected.value}: here as many are expected as there "
                                             f"are, {votes}")
    for device in block.all("device"):
        del quorum["wait_for_all"]
        if "wait_for_all" in values:
            draft.note(source.at(values["wait_for_all"].line), f"wait_for_all {values['wait_for_all'].value}: with a "
                                                               "quorum device it is the device's")
        _device(draft, source, device, quorum, ids)
        break
    else:
        _alone(draft, source, values, quorum, ids, listed)
    say_unread(draft, source, block, _READ | {word for word in values.keys() & _ALONE.keys()
                                              if quorum["policy"] == "majority" or values[word].value == "0"})


def _is_on(draft: Draft, source: Source, values: Mapping[str, Directive], word: str) -> bool:
    """Whether ``word`` is switched on: by a number, and by any but 0."""
    return word in values and draft.parse_number(values[word].value, source.at(values[word].line)) != 0


def _device_votes(draft: Draft, device: Directive) -> int:
    """Those that the algorithm of a quorum device wants it to have."""
    return max(1, len(draft.cluster_nodes) - 1) if any(
        value_of(net, "algorithm") == "lms" for net in device.all("net")) else 1


def _without_two_node(quorum: Directive, nodes: int) -> str:
    """Why votequorum does not heed ``two_node``; empty where it does."""
    if next(quorum.all("device"), None):
        return "Corosync does not start with that and a quorum device: here the device decides"
    if value_of(quorum, "auto_tie_breaker") not in ("", "0"):
        return "Corosync switches it off, as there is auto_tie_breaker: that decides"
    return "" if nodes == 2 else f"without effect, as there are {nodes} nodes: more than half of them are needed"


def _alone(draft: Draft, source: Source, values: Mapping[str, Directive], quorum: dict[str, Any],
           ids: Mapping[str, str], votes: int) -> None:
    """What votequorum does about ties and losses without a quorum device; ``votes`` are those of the nodelist."""
    if quorum["policy"] != "majority":
        return
    lasts = _is_on(draft, source, values, "last_man_standing")
    for word, needed in _ALONE.items():
        if needed and word in values and not _is_on(draft, source, values, needed):
            draft.note(source.at(values[word].line), f"{word} {values[word].value}: without effect, as {needed} is off")
    if _is_on(draft, source, values, "auto_tie_breaker"):
        node = values.get("auto_tie_breaker_node")
        if votes % 2 and not quorum["wait_for_all"]:
            does = "Corosync does not start so" if lasts else "Corosync switches it off"
            draft.note(source.at(values["auto_tie_breaker"].line), f"auto_tie_breaker with {votes} votes and without "
                                                                   f"wait_for_all: {does}: here it is off")
        else:
            quorum["auto_tie_breaker"] = _breaker(draft, source, node, ids) if node else "lowest"
    if lasts:
        quorum["last_man_standing"] = True
        if window := values.get("last_man_standing_window"):
            quorum["last_man_standing_window"] = _milliseconds(draft, source, window)


def _milliseconds(draft: Draft, source: Source, one: Directive) -> str:
    return format_duration(max(draft.parse_number(one.value, source.at(one.line)), 100) / 1000)


def _breaker(draft: Draft, source: Source, one: Directive, ids: Mapping[str, str]) -> str:
    """Whose part goes on: the first of a list of node ids counts."""
    word = "".join(one.words[1:2])
    found = word if word in ("lowest", "highest") else ids.get(word)
    if found is None:
        draft.note(source.at(one.line), f"{' '.join(one.words)}: no node has that id: lowest in its place")
    elif len(one.words) > 2:
        draft.note(source.at(one.line), f"{' '.join(one.words)}: the first of them counts here")
    return found or "lowest"


def _device(draft: Draft, source: Source, device: Directive, quorum: dict[str, Any], ids: Mapping[str, str]) -> None:
    quorum.update(policy="qdevice", device=draft.helper_node(QUORUM_HOST, "quorum-device"))
    times = values_of(device)
    for word, (ours, usual) in _DEVICE_TIMES.items():
        quorum[ours] = _milliseconds(draft, source, times.get(word) or Directive((word, str(usual)), device.line))
    votes = times.get("votes")
    for net in device.all("net"):
        told = values_of(net)
        if "tie_breaker" in told:
            quorum["tie_breaker"] = _breaker(draft, source, told["tie_breaker"], ids)
        if "connect_timeout" in told:
            quorum["connect_timeout"] = _milliseconds(draft, source, told["connect_timeout"])
        if "algorithm" in told and told["algorithm"].value in ("ffsplit", "lms"):
            quorum["algorithm"] = told["algorithm"].value
        elif "algorithm" in told:
            draft.note(source.at(told["algorithm"].line), f"algorithm {told['algorithm'].value}: ffsplit in its place")
        if "host" in told:
            kept = ", ".join(f"{word} {one.value}" for word, one in {**told, **times}.items()
                             if word in ("tie_breaker", "connect_timeout", *_DEVICE_TIMES))
            draft.note(source.at(told["host"].line), f"the quorum device {told['host'].value}: the machine "
                                                     f"{QUORUM_HOST}{f', with {kept} as there' if kept else ''}")
        say_unread(draft, source, net, _READ_OF_NET)
    if votes and votes.value != str(_device_votes(draft, device)):
        draft.note(source.at(votes.line), f"device: {' '.join(votes.words)}: not expressed: it has its algorithm's")
    for one in device.body or ():
        if one.name == "heuristics":
            for line in () if value_of(one, "mode") in ("", "off") else one.body or ():  # off by default
                draft.note(source.at(line.line), f"heuristics: {' '.join(line.words)}: not expressed: the quorum "
                                                 "device decides by whom it hears")
        elif one.name.rstrip(":") not in ("votes", "model", "net", *_DEVICE_TIMES):
            draft.note(source.at(one.line), f"device: {' '.join(one.words)}: not expressed")
    model = values_of(device).get("model")
    if model and model.value != "net":
        draft.note(source.at(model.line), f"quorum device of the model {model.value}: a qnetd in its place")

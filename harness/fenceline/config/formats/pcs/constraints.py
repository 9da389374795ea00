"""The pcs commands for location, order, colocation and ticket constraints."""

from __future__ import annotations

import re

from fenceline.config.formats.cib.builder import add_element, add_rule, split_pairs
from fenceline.config.formats.pcs import removal
from fenceline.config.formats.pcs.state import PcsState

_ROLES = ("master", "slave", "started", "stopped", "promoted", "unpromoted")
_ACTIONS = ("start", "stop", "promote", "demote")
_INFINITY = "INFINITY"
_RULE_OPTIONS = ("score=", "score-attribute=", "role=", "id=", "resource-discovery=", "constraint-id=")
_REMOVE_VERBS = ("remove", "delete")


def add_location(state: PcsState, words: list[str]) -> None:
    """Handle ``RESOURCE prefers|avoids NODE[=SCORE]...``, ``RESOURCE rule ...`` or ``add ID RESOURCE NODE SCORE``."""
    if words[:1] == ["add"]:
        state.require(words, 5, "an id, a resource, a node and a score")
        constraint = state.builder.constraint(
            "rsc_location",
            words[1],
            state.line,
            node=words[3],
            score=words[4].removeprefix("score="),
            **_location_target(words[2]),
        )
        constraint.attributes.update(
            split_pairs(word for word in words[5:] if "=" in word and not word.startswith("--"))
        )
        return
    if words and words[0] in _REMOVE_VERBS:
        removal.remove_constraints(state, words[1:])
        return
    state.require(words, 3, "a resource, and what it prefers or avoids")
    resource, preference, *rest = words
    rest = [word for word in rest if not word.startswith("--")]
    target = _location_target(resource)
    (resource,) = target.values()
    if preference in ("prefers", "avoids"):
        for word in rest:
            node, _, score = word.partition("=")
            score = (score or _INFINITY).lstrip("+")
            if preference == "avoids":
                score = score[1:] if score.startswith("-") else f"-{score}"
            state.builder.constraint(
                "rsc_location", f"location-{resource}-{node}", state.line, node=node, score=score, **target
            )
    elif preference == "rule":
        settings = dict(split_pairs(word for word in rest if word.startswith(_RULE_OPTIONS)))
        constraint = state.builder.constraint(
            "rsc_location",
            settings.get("constraint-id", f"location-{resource}"),
            state.line,
            resource_discovery=settings.get("resource-discovery", ""),
            **target,
        )
        add_rule(
            constraint,
            [word for word in rest if not word.startswith(_RULE_OPTIONS)],
            settings.get("score") or settings.get("score-attribute", _INFINITY),
            settings.get("role", ""),
            state.line,
        )
        if settings.get("id"):
            constraint.children[0].attributes["id"] = settings["id"]
    else:
        state.note_unsupported(f"pcs refuses {preference}: it knows prefers, avoids and rule")


def _location_target(resource: str) -> dict[str, str]:
    """Return the constraint attribute for ``RESOURCE``, ``resource%RESOURCE`` or ``regexp%PATTERN``."""
    kind, sign, value = resource.partition("%")
    return {"rsc_pattern" if sign and kind == "regexp" else "rsc": value if sign else resource}


def add_order(state: PcsState, words: list[str]) -> None:
    """Handle ``[action] A then [action] B [settings]`` or ``set A B ... [setoptions ...]``."""
    if words[:1] == ["set"]:
        _add_set_constraint(state, "rsc_order", words)
        return
    if words and words[0] in _REMOVE_VERBS:
        removal.remove_orders(state, words[1:])
        return
    words = words[1:] if words[:1] == ["add"] else words
    if "then" not in words:
        state.note_unsupported("it needs two resources with `then` between them")
        return
    settings = dict(split_pairs(word for word in words if "=" in word and not word.startswith("--")))
    # pcs 0.9 ignored words after the resources that are not settings.
    positional = [
        word
        for word in words
        if "=" not in word and not word.startswith("--") and word not in ("setoptions", "option", "options")
    ]
    if len(positional) > 1 and re.fullmatch(r"[+-]?(\d+|INFINITY)", positional[-1]) and positional[-2] != "then":
        settings.setdefault("score", positional.pop())  # pcs 0.9 syntax
    cut = positional.index("then")
    attributes: dict[str, str] = {}
    for word, side in (("first", positional[:cut]), ("then", positional[cut + 1 :])):
        if len(side) == 2 and side[0] in _ACTIONS:
            attributes[f"{word}_action"], side = side[0], side[1:]
        if len(side) != 1:
            raise state.error(f"{' '.join(side) or 'nothing'} where a resource of an order should be")
        attributes[word] = side[0]
    if {"first_action", "then_action"} & attributes.keys():  # pcs writes both
        attributes = {"first_action": "start", "then_action": "start", **attributes}
    constraint = state.builder.constraint("rsc_order", settings.pop("id", ""), state.line, **attributes)
    constraint.attributes.update(settings)


def add_colocation(state: PcsState, words: list[str]) -> None:
    """Handle ``add [role] A with [role] B [score] [settings]`` or ``set ...``."""
    if words[:1] == ["set"]:
        _add_set_constraint(state, "rsc_colocation", words)
        return
    positional = [word for word in words if "=" not in word and not word.startswith("--")]
    if positional and positional[0] in _REMOVE_VERBS:
        removal.remove_colocation(state, positional[1:])
        return
    if positional[:1] == ["add"] and "with" not in positional and len(positional) in (3, 4):
        positional.insert(2, "with")  # pcs 0.9 syntax
    if positional[:1] != ["add"] or "with" not in positional:
        state.note_unsupported("")
        return
    settings = dict(split_pairs(word for word in words if "=" in word and not word.startswith("--")))
    cut = positional.index("with")
    attributes: dict[str, str] = {}
    remainder = positional[cut + 1 :]
    for word, side in (("rsc", positional[1:cut]), ("with_rsc", remainder)):
        if side and side[0].lower() in _ROLES and len(side) > 1:
            attributes[f"{word}_role"], side = side[0].capitalize(), side[1:]
        if not side or (word == "rsc" and len(side) > 1):
            raise state.error(f"{' '.join(side) or 'nothing'} where a resource of a colocation should be")
        attributes[word], remainder = side[0], side[1:]
    score = settings.pop("score", remainder[0] if remainder else _INFINITY)
    constraint = state.builder.constraint(
        "rsc_colocation", settings.pop("id", ""), state.line, score=score, **attributes
    )
    constraint.attributes.update(settings)


def add_ticket(state: PcsState, words: list[str]) -> None:
    """Handle ``add TICKET [role] RESOURCE [loss-policy=...]`` or ``set ... setoptions ticket=...``."""
    if words[:1] == ["set"]:
        _add_set_constraint(state, "rsc_ticket", words)
        return
    positional = [word for word in words if "=" not in word and not word.startswith("--")]
    if positional[:1] != ["add"] or len(positional) not in (3, 4):
        state.note_unsupported("")
        return
    settings = dict(split_pairs(word for word in words if "=" in word))
    constraint = state.builder.constraint(
        "rsc_ticket",
        settings.pop("id", ""),
        state.line,
        ticket=positional[1],
        rsc=positional[-1],
        rsc_role=positional[2].capitalize() if len(positional) == 4 else "",
    )
    constraint.attributes.update(settings)


def _add_set_constraint(state: PcsState, tag: str, words: list[str]) -> None:
    constraint = state.builder.constraint(tag, "", state.line)
    current: dict[str, str] = constraint.attributes
    for word in words:
        if word == "set":
            block = add_element(constraint, "resource_set", state.line)
            current = block.attributes
        elif word == "setoptions":
            current = constraint.attributes
        elif "=" in word:
            name, _, value = word.partition("=")
            current[name] = value.capitalize() if name == "role" else value
        elif not word.startswith("--"):
            add_element(constraint.children[-1], "resource_ref", state.line, id=word)
    if tag == "rsc_colocation":
        constraint.attributes.setdefault("score", _INFINITY)


def move_or_ban(state: PcsState, words: list[str]) -> None:
    """Handle ``move RESOURCE NODE`` or ``ban RESOURCE NODE``, which create a constraint."""
    words = [word for word in words if not word.startswith("--") and "=" not in word]
    if len(words) < 2:
        state.note_unsupported("it names no node")
        return
    state.builder.constraint(
        "rsc_location",
        f"cli-{'ban' if state.verb == 'ban' else 'prefer'}-{words[0]}",
        state.line,
        rsc=words[0],
        node=words[1],
        score="-INFINITY" if state.verb == "ban" else _INFINITY,
    )

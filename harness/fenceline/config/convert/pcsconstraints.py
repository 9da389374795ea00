"""What pcs says of where resources run, in which order, and with which ticket."""

from __future__ import annotations

import re

from fenceline.config.convert import pcsremoval
from fenceline.config.formats.cib.builder import add_element, add_rule, split_pairs
from fenceline.config.convert.pcswork import Work

_ROLES = ("master", "slave", "started", "stopped", "promoted", "unpromoted")
_ACTIONS = ("start", "stop", "promote", "demote")
_INFINITY = "INFINITY"
_REMOVES = ("remove", "delete")


def locate(work: Work, words: list[str]) -> None:
    """``RESOURCE prefers|avoids NODE[=SCORE]...``, ``RESOURCE rule ...``, ``add ID RESOURCE NODE SCORE``."""
    if words[:1] == ["add"]:
        work.need(words, 5, "an id, a resource, a node and a score")
        made = work.built.constraint("rsc_location", words[1], work.line, node=words[3],
                                     score=words[4].removeprefix("score="), **_about(words[2]))
        made.attributes.update(split_pairs(word for word in words[5:] if "=" in word and not word.startswith("--")))
        return
    if words and words[0] in _REMOVES:
        pcsremoval.unconstrain(work, words[1:])
        return
    work.need(words, 3, "a resource, and what it prefers or avoids")
    resource, how, *rest = words
    rest = [word for word in rest if not word.startswith("--")]
    about = _about(resource)
    resource, = about.values()
    if how in ("prefers", "avoids"):
        for word in rest:
            node, _, points = word.partition("=")
            points = (points or _INFINITY).lstrip("+")
            if how == "avoids":
                points = points[1:] if points.startswith("-") else f"-{points}"
            work.built.constraint("rsc_location", f"location-{resource}-{node}", work.line, node=node, score=points,
                                  **about)
    elif how == "rule":
        settings = dict(split_pairs(word for word in rest if word.split("=")[0] in ("score", "role", "id",
                                                                              "resource-discovery",
                                                                              "constraint-id")))
        made = work.built.constraint("rsc_location", f"location-{resource}", work.line, **about)
        add_rule(made, [word for word in rest if word.split("=")[0] not in settings],
                 settings.get("score", _INFINITY), settings.get("role", ""), work.line)
    else:
        work.note(f"pcs refuses {how}: it knows prefers, avoids and rule")


def _about(resource: str) -> dict[str, str]:
    """What a location is about: ``RESOURCE``, ``resource%RESOURCE`` or ``regexp%PATTERN``."""
    kind, sign, meant = resource.partition("%")
    return {"rsc_pattern" if sign and kind == "regexp" else "rsc": meant if sign else resource}


def order(work: Work, words: list[str]) -> None:
    """``[action] A then [action] B [settings]`` or ``set A B ... [setoptions ...]``."""
    if words[:1] == ["set"]:
        _sets(work, "rsc_order", words)
        return
    if words and words[0] in _REMOVES:
        pcsremoval.unorder(work, words[1:])
        return
    words = words[1:] if words[:1] == ["add"] else words
    if "then" not in words:
        work.note("it needs two resources and then between them")
        return
    settings = dict(split_pairs(word for word in words if "=" in word and not word.startswith("--")))
    # pcs 0.9 overlooked what is no setting behind the resources
    plain = [word for word in words if "=" not in word and not word.startswith("--")
             and word not in ("setoptions", "option", "options")]
    if len(plain) > 1 and re.fullmatch(r"[+-]?(\d+|INFINITY)", plain[-1]) and plain[-2] != "then":
        settings.setdefault("score", plain.pop())  # as pcs 0.9 took it
    cut = plain.index("then")
    told: dict[str, str] = {}
    for word, part in (("first", plain[:cut]), ("then", plain[cut + 1:])):
        if len(part) == 2 and part[0] in _ACTIONS:
            told[f"{word}_action"], part = part[0], part[1:]
        if len(part) != 1:
            raise work.bad(f"{' '.join(part) or 'nothing'} where a resource of an order should be")
        told[word] = part[0]
    if {"first_action", "then_action"} & told.keys():  # pcs writes both
        told = {"first_action": "start", "then_action": "start", **told}
    made = work.built.constraint("rsc_order", settings.pop("id", ""), work.line, **told)
    made.attributes.update(settings)


def colocate(work: Work, words: list[str]) -> None:
    """``add [role] A with [role] B [score] [settings]`` or ``set ...``."""
    if words[:1] == ["set"]:
        _sets(work, "rsc_colocation", words)
        return
    plain = [word for word in words if "=" not in word and not word.startswith("--")]
    if plain and plain[0] in _REMOVES:
        pcsremoval.uncolocate(work, plain[1:])
        return
    if plain[:1] == ["add"] and "with" not in plain and len(plain) in (3, 4):
        plain.insert(2, "with")  # as pcs 0.9 took it
    if plain[:1] != ["add"] or "with" not in plain:
        work.note("")
        return
    settings = dict(split_pairs(word for word in words if "=" in word and not word.startswith("--")))
    cut = plain.index("with")
    told: dict[str, str] = {}
    left = plain[cut + 1:]
    for word, part in (("rsc", plain[1:cut]), ("with_rsc", left)):
        if part and part[0].lower() in _ROLES and len(part) > 1:
            told[f"{word}_role"], part = part[0].capitalize(), part[1:]
        if not part or (word == "rsc" and len(part) > 1):
            raise work.bad(f"{' '.join(part) or 'nothing'} where a resource of a colocation should be")
        told[word], left = part[0], part[1:]
    score = settings.pop("score", left[0] if left else _INFINITY)
    made = work.built.constraint("rsc_colocation", settings.pop("id", ""), work.line, score=score, **told)
    made.attributes.update(settings)


def bind_to_ticket(work: Work, words: list[str]) -> None:
    """``add TICKET [role] RESOURCE [loss-policy=...]`` or ``set ... setoptions ticket=...``."""
    if words[:1] == ["set"]:
        _sets(work, "rsc_ticket", words)
        return
    plain = [word for word in words if "=" not in word and not word.startswith("--")]
    if plain[:1] != ["add"] or len(plain) not in (3, 4):
        work.note("")
        return
    settings = dict(split_pairs(word for word in words if "=" in word))
    made = work.built.constraint("rsc_ticket", settings.pop("id", ""), work.line, ticket=plain[1], rsc=plain[-1],
                                 rsc_role=plain[2].capitalize() if len(plain) == 4 else "")
    made.attributes.update(settings)


def _sets(work: Work, tag: str, words: list[str]) -> None:
    made = work.built.constraint(tag, "", work.line)
    into: dict[str, str] = made.attributes
    for word in words:
        if word == "set":
            block = add_element(made, "resource_set", work.line)
            into = block.attributes
        elif word == "setoptions":
            into = made.attributes
        elif "=" in word:
            name, _, value = word.partition("=")
            into[name] = value.capitalize() if name == "role" else value
        elif not word.startswith("--"):
            add_element(made.children[-1], "resource_ref", work.line, id=word)
    if tag == "rsc_colocation":
        made.attributes.setdefault("score", _INFINITY)


def move(work: Work, words: list[str]) -> None:
    """``move`` or ``ban``: ``RESOURCE NODE``, which leaves a constraint."""
    words = [word for word in words if not word.startswith("--") and "=" not in word]
    if len(words) < 2:
        work.note("the node that it leaves is not said")
        return
    work.built.constraint("rsc_location", f"cli-{'ban' if work.verb == 'ban' else 'prefer'}-{words[0]}",
                          work.line, rsc=words[0], node=words[1],
                          score="-INFINITY" if work.verb == "ban" else _INFINITY)

"""Which fields a file may have at a place, as its JSON Schema says: for who wrote one that there is not."""

from __future__ import annotations

import difflib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

#: So many are listed; of more, those that are spelt most alike.
_LISTED = 16


def _whole(schema: Mapping[str, Any], node: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """What ``node`` of ``schema`` may be, without references; a choice that is made by a tag is left as it is."""
    if "$ref" in node:
        yield from _whole(schema, schema["$defs"][node["$ref"].rpartition("/")[2]])
    elif "discriminator" in node or not {"anyOf", "oneOf"} & set(node):
        yield node
    else:
        for one in (*node.get("anyOf", ()), *node.get("oneOf", ())):
            yield from _whole(schema, one)


def _inside(node: Mapping[str, Any], part: str | int) -> Iterator[Mapping[str, Any]]:
    """What ``part`` of a path leads to from ``node``."""
    tags = node.get("discriminator", {}).get("mapping", {})
    if part in tags:
        yield {"$ref": tags[part]}
    elif part in node.get("properties", {}):
        yield node["properties"][part]
    elif isinstance(part, int):
        yield from (node[word] for word in ("items",) if isinstance(node.get(word), dict))
    else:
        yield from node.get("patternProperties", {}).values()
        if isinstance(node.get("additionalProperties"), dict):
            yield node["additionalProperties"]


def fields_beside(schema: Mapping[str, Any], path: Sequence[str | int]) -> tuple[str, ...]:
    """The fields that may stand where ``path`` ends, nearest first where they are many; empty: nobody knows."""
    nodes = list(_whole(schema, schema))
    for part in path[:-1]:
        nodes = [whole for node in nodes for one in _inside(node, part) for whole in _whole(schema, one)]
    names = list(dict.fromkeys(name for node in nodes for name in node.get("properties", ())))
    if len(names) <= _LISTED:
        return tuple(names)
    return tuple(difflib.get_close_matches(str(path[-1]), names, n=5, cutoff=0.4))

"""Look up the valid fields at a location in a JSON Schema, for the error message about an unknown field."""

from __future__ import annotations

import difflib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

#: Up to this many fields are all listed. Of more, only the closest matches are.
_MAX_LISTED = 16


def _alternatives(schema: Mapping[str, Any], node: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    """Yield the alternatives of the schema ``node``, with references resolved. A tagged union stays one item."""
    if "$ref" in node:
        yield from _alternatives(schema, schema["$defs"][node["$ref"].rpartition("/")[2]])
    elif "discriminator" in node or not {"anyOf", "oneOf"} & set(node):
        yield node
    else:
        for option in (*node.get("anyOf", ()), *node.get("oneOf", ())):
            yield from _alternatives(schema, option)


def _children(node: Mapping[str, Any], key: str | int) -> Iterator[Mapping[str, Any]]:
    """Yield the schema nodes that the path component ``key`` leads to from ``node``."""
    tags = node.get("discriminator", {}).get("mapping", {})
    if key in tags:
        yield {"$ref": tags[key]}
    elif key in node.get("properties", {}):
        yield node["properties"][key]
    elif isinstance(key, int):
        yield from (node[keyword] for keyword in ("items",) if isinstance(node.get(keyword), dict))
    else:
        yield from node.get("patternProperties", {}).values()
        if isinstance(node.get("additionalProperties"), dict):
            yield node["additionalProperties"]


def sibling_fields(schema: Mapping[str, Any], path: Sequence[str | int]) -> tuple[str, ...]:
    """Return the fields valid in place of ``path[-1]``. Empty if they are unknown."""
    nodes = list(_alternatives(schema, schema))
    for key in path[:-1]:
        nodes = [option for node in nodes for child in _children(node, key) for option in _alternatives(schema, child)]
    return tuple(dict.fromkeys(name for node in nodes for name in node.get("properties", ())))


def closest_fields(given: str, names: Sequence[str]) -> Sequence[str]:
    """Return all ``names``, or those most similar to ``given`` if there are many."""
    return names if len(names) <= _MAX_LISTED else difflib.get_close_matches(given, names, n=5, cutoff=0.4)

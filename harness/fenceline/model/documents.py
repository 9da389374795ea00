"""Read YAML and JSON input safely, and report all validation errors at once with the paths to their fields."""

from __future__ import annotations

import errno
import json
import re
import stat
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import yaml
from pydantic import ValidationError

from fenceline.core.text import NotTextError, as_seen, decode
from fenceline.model.strict import HOST_NAME

#: Limits of a document from input. The number of values and the size also count what aliases repeat.
MAX_DOCUMENT_BYTES, MAX_VALUES, MAX_DEPTH = 16 * 2**20, 200_000, 64


#: A plain scalar gets a type only if nothing is lost by that: {type: (its spellings, their first characters)}.
#: YAML 1.1 would also read `off` as false, 030 as 24, 1.10 as 1.1 and 52:54:00:12:34:56 as a number. These stay text,
#: which a field that needs a number or a boolean then parses. The spellings include all that PyYAML writes.
_TYPES = {
    "bool": ("true|True|TRUE|false|False|FALSE", "tTfF"),
    "int": ("0|-?[1-9][0-9]*", "-0123456789"),
    "float": (r"-?(?:0|[1-9][0-9]*)\.(?:0|[0-9]*[1-9])(?:e[-+][0-9]+)?|-?\.inf|\.nan", "-.0123456789"),
    "null": ("~|null|Null|NULL|", ["~", "n", "N", ""]),
    "merge": ("<<", "<"),
}
#: A top-level key with this prefix only holds anchors, as in a Compose file.
EXTENSION_PREFIX = "x-"


def _loader(base: type[yaml.SafeLoader], has_own_numbers: bool = True) -> type[yaml.SafeLoader]:
    """Return a subclass of ``base`` with ``_TYPES``. Without ``has_own_numbers`` it has YAML 1.1's numbers too."""
    resolvers = {
        first: [(tag, pattern) for tag, pattern in candidates if tag.endswith((":int", ":float"))]
        for first, candidates in base.yaml_implicit_resolvers.items()
        if not has_own_numbers
    }
    subclass: type[yaml.SafeLoader] = type(base.__name__, (base,), {"yaml_implicit_resolvers": resolvers})
    add_resolver: Callable[..., None] = subclass.add_implicit_resolver  # the stubs leave it untyped
    for name, (spellings, first_characters) in _TYPES.items():
        add_resolver(f"tag:yaml.org,2002:{name}", re.compile(rf"(?:{spellings})\Z"), list(first_characters))
    return subclass


#: libyaml's loader, if PyYAML has it, is eight times as fast. The Python loader gives better error messages.
_LOADER, _VERBOSE_LOADER = _loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)), _loader(yaml.SafeLoader)
_FOREIGN_LOADER = _loader(yaml.SafeLoader, has_own_numbers=False)


@dataclass
class _Extent:
    """The size of a YAML value with its aliases expanded."""

    values: int = 1
    characters: int = 0
    depth: int = 0


def _check_extent(text: str, loader: type) -> None:
    """Refuse a document that is too deep or too large. Only the event parser is used, as it does not recurse."""
    anchors: dict[str | None, _Extent] = {}
    unfinished: list[tuple[str | None, _Extent]] = [(None, _Extent())]
    for event in yaml.parse(text, Loader=loader):
        if isinstance(event, yaml.CollectionStartEvent):
            unfinished.append((event.anchor, _Extent()))
            anchors[event.anchor] = _Extent(depth=MAX_DEPTH)  # an alias inside its own anchor nests without end
        elif isinstance(event, yaml.ScalarEvent | yaml.AliasEvent | yaml.CollectionEndEvent):
            if isinstance(event, yaml.AliasEvent):
                child = anchors.get(event.anchor, _Extent())
            else:
                if isinstance(event, yaml.ScalarEvent):
                    anchor, child = event.anchor, _Extent(characters=len(event.value))
                else:
                    anchor, child = unfinished.pop()
                anchors[anchor] = child
            parent = unfinished[-1][1]
            parent.values += child.values
            parent.characters += child.characters
            parent.depth = max(parent.depth, child.depth + 1)
        extent = unfinished[-1][1]
        mark = cast("yaml.Mark | None", event.start_mark)  # libyaml's marks have the same attributes
        if len(unfinished) + extent.depth > MAX_DEPTH:
            raise _LimitError(problem=f"nested more than {MAX_DEPTH} levels deep: flatten it", problem_mark=mark)
        if extent.values > MAX_VALUES or extent.characters > MAX_DOCUMENT_BYTES:
            raise _LimitError(
                problem=f"more than {MAX_VALUES} values or {MAX_DOCUMENT_BYTES >> 20} MiB with its "
                "aliases expanded: shorten it",
                problem_mark=mark,
            )


class _LimitError(yaml.MarkedYAMLError):
    """A document exceeds a limit."""


def _check_keys(node: yaml.Node) -> None:
    """Refuse a key that a mapping has twice. YAML forbids that, but PyYAML silently takes the last value."""
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            _check_keys(item)
    elif isinstance(node, yaml.MappingNode):
        lines: dict[str, int] = {}
        for key, value in node.value:
            if isinstance(key, yaml.ScalarNode):
                if key.value in lines:
                    problem = f"the key {key.value!r} is in line {lines[key.value]} too: remove or merge one of them"
                    raise yaml.MarkedYAMLError(problem=problem, problem_mark=key.start_mark)
                lines[key.value] = key.start_mark.line + 1
            _check_keys(value)


def _load(text: str, loader_type: type[yaml.SafeLoader], may_repeat_keys: bool = False) -> Any:
    try:
        _check_extent(text, loader_type)
        loader = loader_type(text)
        if (root := loader.get_single_node()) is None:
            return None
        if not may_repeat_keys:
            _check_keys(root)
        construct: Callable[[yaml.Node], Any] = loader.construct_document  # the stubs leave it untyped
        return construct(root)
    except (ValueError, LookupError, AttributeError, OverflowError) as error:
        # PyYAML raises these for values such as `!!int x`.
        raise yaml.MarkedYAMLError(problem=f"a value does not fit its type ({error}): put it in quotes") from error


def parse_yaml(text: str) -> Any:
    """Return the value of the YAML document ``text``.

    Raises:
        yaml.YAMLError: If it is not YAML, or exceeds ``MAX_DEPTH``, ``MAX_VALUES`` or ``MAX_DOCUMENT_BYTES``.
    """
    try:
        return _load(text, _LOADER)
    except _LimitError:
        raise
    except yaml.YAMLError:
        return _load(text, _VERBOSE_LOADER)


def parse_foreign_yaml(text: str) -> Any:
    """Like ``parse_yaml``, but as a program with PyYAML reads its file: 030 is 24, and a key may be repeated."""
    return _load(text, _FOREIGN_LOADER, may_repeat_keys=True)


def parse_json(text: str | bytes) -> Any:
    """Return the value of the JSON document ``text``.

    Raises:
        ValueError: If it is not JSON, or is nested deeper than ``MAX_DEPTH``.
    """
    too_deep = f"nested more than {MAX_DEPTH} levels deep"
    try:
        value = json.loads(text)
    except RecursionError:
        raise ValueError(too_deep) from None
    brackets = text.count("[") + text.count("{") if isinstance(text, str) else text.count(b"[") + text.count(b"{")
    if brackets > MAX_DEPTH and _is_too_deep(value):  # with fewer brackets it cannot be too deep
        raise ValueError(too_deep)
    return value


def _is_too_deep(value: Any, depth: int = 0) -> bool:
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return depth > MAX_DEPTH or any(_is_too_deep(child, depth + 1) for child in children)


def regular_file(path: Path, max_bytes: int = MAX_DOCUMENT_BYTES) -> Path:
    """Return ``path``, provided that it is safe to read the file to its end.

    Raises:
        OSError: If it is missing, is larger than ``max_bytes``, or is a device or a pipe, which may never end.
    """
    status = path.stat()
    if not stat.S_ISREG(status.st_mode) and not stat.S_ISDIR(status.st_mode):
        raise OSError(errno.EINVAL, "not a regular file: replace it with one", str(path))
    if status.st_size > max_bytes:
        raise OSError(errno.EFBIG, f"larger than {max_bytes >> 20} MiB: shorten it", str(path))
    return path


#: {the beginning of PyYAML's words for a common mistake: ours}. An alias or a tag that it quotes may be a password.
_PLAIN_CAUSES = {
    "found character '\\t'": "a tab: indent with spaces",
    "found character '`'": "a backtick: remove the code fence, or put the value in quotes",
    "found undefined alias": "a value begins with *, but there is no such anchor: put the value in quotes",
    "could not determine a constructor": "a value begins with !, but is no known tag: put the value in quotes",
}


def yaml_cause(error: yaml.YAMLError) -> str:
    """Return what is wrong with a document, without the lines of it that ``error`` quotes."""
    cause = str(getattr(error, "problem", error))
    return next((plain for words, plain in _PLAIN_CAUSES.items() if cause.startswith(words)), cause)


def read_text(path: Path) -> str:
    """Return the text of a file that the user wrote, with Unix line ends.

    Raises:
        OSError: See ``regular_file``.
        NotTextError: See ``decode``.
    """
    return decode(regular_file(path).read_bytes(), str(path)).replace("\r\n", "\n")


def without_extensions(mapping: Mapping[str, Any]) -> dict[str, Any]:
    """Return the top-level ``mapping`` of a document without the keys that only hold anchors."""
    return {key: value for key, value in mapping.items() if not str(key).startswith(EXTENSION_PREFIX)}


def read_mapping(path: Path, error: type[Exception], expected_keys: str) -> dict[str, Any]:
    """Return the mapping in the YAML file ``path``. ``expected_keys`` describes its content in the error message.

    Raises:
        error: If the file cannot be read, is not YAML, or holds no mapping. The message has file, line and column.
    """
    try:
        raw = parse_yaml(as_seen(read_text(path)))
    except yaml.YAMLError as problem:
        mark = getattr(problem, "problem_mark", None)
        location = f":{mark.line + 1}:{mark.column + 1}" if mark else ""
        raise error(f"{path}{location}: not YAML: {yaml_cause(problem)}") from problem
    except NotTextError as problem:
        raise error(str(problem)) from problem
    except OSError as problem:
        raise error(f"{path}: {problem.strerror}") from problem
    if not isinstance(raw, dict):
        raise error(f"{path}: expected a mapping with {expected_keys}")
    return without_extensions(raw)


#: Plain words for pydantic's error types. They are formatted with the error's context.
_MESSAGES = {
    "missing": "is missing",
    "extra_forbidden": "there is no such field",
    "union_tag_not_found": "needs a field {discriminator}",
    "too_short": "needs {min_length} or more entries",
    "too_long": "may have at most {max_length} entries",
    "string_pattern_mismatch": "must match the regular expression {pattern}",
    "ip_v4_address": "must be an IPv4 address, such as 192.168.1.10",
    "ip_v4_network": "must be the address of an IPv4 network with its prefix length, such as 192.168.1.0/24",
    "greater_than_equal": "must be at least {ge}",
    "less_than_equal": "must be at most {le}",
    **dict.fromkeys(("tuple_type", "list_type", "frozen_set_type"), "must be a list, such as [a, b]"),
    **dict.fromkeys(("dict_type", "model_type", "model_attributes_type"), "must be a mapping, such as {{key: value}}"),
    **dict.fromkeys(("int_type", "int_parsing", "int_from_float"), "must be a whole number"),
    **dict.fromkeys(("float_type", "float_parsing"), "must be a number"),
    **dict.fromkeys(("bool_type", "bool_parsing"), "must be true or false"),
    "invalid_key": "every key must be text: put it in quotes",
    "string_type": "must be text, in quotes if it looks like a number",
}


def plain_message(item: Mapping[str, Any]) -> str:
    """Return the message for one ``item`` of a validation error, without pydantic's vocabulary."""
    if item["type"] == "string_type" and item["input"] is None:
        return "has no value: give one, or remove the key"
    if item["type"] == "string_pattern_mismatch" and item["ctx"]["pattern"] == HOST_NAME:
        return "must be a host name, such as node1 or db_1.example.com"
    if item["type"] in _MESSAGES:
        return _MESSAGES[item["type"]].format(**item.get("ctx", {}))
    return re.sub(r"^(?:Input|String|Value) should ", "must ", item["msg"].removeprefix("Value error, "))


def yaml_tree(file: Path | None) -> yaml.Node | None:
    """Return the nodes of a YAML ``file`` that has been read before, with their lines, or None if that fails."""
    with suppress(OSError, ValueError, NotTextError, yaml.YAMLError):
        return yaml.compose(as_seen(read_text(file)), yaml.SafeLoader) if file else None
    return None


def line_of(node: yaml.Node, keys: Sequence[str | int]) -> int:
    """Return the line of the field at ``keys``, or of the innermost part of that path that the file has."""
    line = node.start_mark.line
    for key in keys:
        if isinstance(node, yaml.MappingNode):
            entries = [(name, value) for name, value in node.value if name.value == str(key)]
        else:
            is_item = isinstance(node, yaml.SequenceNode) and key in range(len(node.value))
            entries = [(node.value[key], node.value[key])] if is_item else []
        if not entries:
            break
        line, node = entries[-1][0].start_mark.line, entries[-1][1]
    return line + 1


def field_text(keys: Sequence[str | int], file: Path | None, root: yaml.Node | None) -> str:
    """Return the dotted path of ``keys``, after "FILE:LINE: " if ``file`` has the ``yaml_tree`` ``root``."""
    path = ".".join(map(str, keys))
    return f"{file}:{line_of(root, keys)}: {path}" if root and path else path


def errors_text(origin: str, error: ValidationError, file: Path | None = None) -> str:
    """Format a validation ``error`` of the input ``origin``, with one line and one ``field_text`` per problem."""
    lines, root = [], yaml_tree(file)
    for item in error.errors():
        path = field_text(item["loc"], file, root)
        lines += [f"  {path + ': ' if path else ''}{line}" for line in plain_message(item).splitlines()]
    return f"{origin}: {len(lines)} error(s)\n" + "\n".join(lines)

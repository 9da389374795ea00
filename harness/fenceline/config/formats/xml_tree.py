"""An XML tree whose elements keep their line numbers, which ElementTree discards."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Protocol
from xml.parsers import expat

from fenceline.config.formats.limits import MAX_DEPTH
from fenceline.core.errors import FencelineError


class XmlSource(Protocol):
    """The input of the parser: a ``text``, and ``at``, which gives the location of a line."""

    @property
    def text(self) -> str: ...
    def at(self, line: int) -> str: ...


@dataclass
class Element:
    """An element with its attributes, its line and its children."""

    tag: str
    attributes: dict[str, str]
    line: int
    children: list[Element] = field(default_factory=list)

    def get(self, name: str, default: str = "") -> str:
        """Return the value of the attribute ``name``."""
        return self.attributes.get(name, default)

    def all(self, *tags: str) -> Iterator[Element]:
        """Return the children that have one of ``tags``, in document order."""
        return (child for child in self.children if child.tag in tags)

    def walk(self) -> Iterator[Element]:
        """Yield this element and all its descendants."""
        yield self
        for child in self.children:
            yield from child.walk()

    def first(self, path: str) -> Element | None:
        """Return the first element at ``path`` (``a/b``) below this element."""
        element: Element | None = self
        for tag in path.split("/"):
            element = next(element.all(tag), None) if element else None
        return element


def parse_xml(source: XmlSource) -> Element:
    """Parse ``source`` and return its root element.

    Raises:
        FencelineError: If the text is malformed or truncated, or has a document type (which could read other files).
    """
    # The text is already decoded, so the declared encoding is overridden.
    parser = expat.ParserCreate("utf-8")
    text = source.text.lstrip()
    # expat allows nothing before the declaration
    skipped_lines = source.text[: len(source.text) - len(text)].count("\n")
    root: list[Element] = []
    open_elements: list[Element] = []

    def start(tag: str, attributes: dict[str, str]) -> None:
        element = Element(tag, attributes, parser.CurrentLineNumber + skipped_lines)
        if len(open_elements) > MAX_DEPTH:
            raise FencelineError(
                f"{source.at(element.line)}: <{tag}> is nested more than {MAX_DEPTH} deep: check the closing tags"
            )
        (open_elements[-1].children if open_elements else root).append(element)
        open_elements.append(element)

    def doctype(*_: object) -> None:
        raise FencelineError(
            f"{source.at(parser.CurrentLineNumber + skipped_lines)}: a document type is not allowed in a "
            "configuration file"
        )

    parser.StartElementHandler = start
    parser.EndElementHandler = lambda _tag: open_elements.pop()
    parser.StartDoctypeDeclHandler = doctype
    try:
        parser.Parse(text.rstrip().encode(), True)
    except expat.ExpatError as error:
        raise FencelineError(
            f"{source.at(error.lineno + skipped_lines)}: {expat.ErrorString(error.code)}: the file is incomplete, or "
            "is not XML"
        ) from error
    return root[0]

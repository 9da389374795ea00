"""Parse configuration files made of directives in nested braces.

This covers keepalived.conf (one directive per line), drbd.conf (directives end with a semicolon) and corosync.conf
(``key: value``).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from fenceline.config.formats.limits import MAX_DEPTH, InputLimitError
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError

#: A quoted string, punctuation, a bare word (which may contain ``${NAME}``), or a quotation mark that is not closed.
_TOKEN = re.compile(r'"(?P<quoted>[^"\n]*)"|(?P<mark>[{};])|(?P<word>(?:\$\{\w+\}|[^\s{};"])+)|(?P<bad>")')


#: DRBD keywords that start a directive. One of them on a continuation line means that a semicolon is missing.
_DRBD_KEYWORDS = frozenset(
    {
        "on",
        "device",
        "disk",
        "address",
        "meta-disk",
        "protocol",
        "net",
        "syncer",
        "startup",
        "handlers",
        "volume",
        "options",
        "connection",
        "node-id",
    }
)


@dataclass
class Directive:
    """One directive: its ``words``, and the ``body`` in braces after them (None without braces)."""

    words: tuple[str, ...]
    line: int
    body: list[Directive] | None = field(default=None)

    @property
    def name(self) -> str:
        """The first word."""
        return self.words[0]

    @property
    def value(self) -> str:
        """The words after the first."""
        return " ".join(self.words[1:])

    @property
    def children(self) -> list[Directive]:
        """The ``body`` of a directive that is known to be a block, such as the root."""
        assert self.body is not None
        return self.body

    def all(self, *names: str) -> Iterator[Directive]:
        """Return the child directives that have one of ``names``."""
        return (child for child in self.body or () if child.name in names)

    def inside(self, *names: str) -> Iterator[Directive]:
        """Return the children of the named child blocks, such as the lines of ``virtual_ipaddress``."""
        return (line for child in self.all(*names) for line in child.body or ())

    def descendants(self) -> Iterator[Directive]:
        """Yield all directives below this one."""
        for child in self.body or ():
            yield child
            yield from child.descendants()

    def flat(self) -> tuple[str, ...]:
        """Return the words of this directive and of all its descendants."""
        return self.words + tuple(word for child in self.body or () for word in child.flat())

    def last(self, *names: str) -> Directive | None:
        """Return the last child that has one of ``names``, since later directives override earlier ones."""
        matches = list(self.all(*names))
        return matches[-1] if matches else None


def parse_blocks(source: Source, comments: str, by_line: bool) -> Directive:
    """Parse ``source`` into a root directive that has no words.

    Args:
        source: The file.
        comments: The characters that start a comment.
        by_line: Whether the end of a line ends a directive.

    Raises:
        FencelineError: If braces do not match or a directive is not terminated.
    """
    root = Directive((), 1, [])
    stack = [root]
    words: list[str] = []
    start_line = 0

    def finish(body: list[Directive] | None = None) -> None:
        if words:
            stack[-1].children.append(Directive(tuple(words), start_line, body))
            words.clear()

    number = 0
    for number, text in enumerate(source.text.splitlines(), 1):
        for token in _tokens(source, number, text, comments):
            if token == "{":
                if words:
                    finish([])
                else:
                    _attach_brace(stack[-1], source, number, by_line)
                stack.append(stack[-1].children[-1])
                if len(stack) > MAX_DEPTH:
                    raise InputLimitError(
                        f"{source.at(number)}: blocks are nested more than {MAX_DEPTH} deep: check the braces"
                    )
            elif token == "}":
                if words and not by_line:
                    raise _missing_semicolon(source, start_line, words)
                finish()
                if len(stack) == 1:
                    raise FencelineError(f"{source.at(number)}: a closing brace too many")
                stack.pop()
            elif token == ";":
                finish()
            else:
                if words and start_line != number and token in _DRBD_KEYWORDS:
                    raise _missing_semicolon(source, start_line, words)
                if not words:
                    start_line = number
                words.append(token.removeprefix('"'))
        if by_line:
            finish()
    _check_complete(source, number, words, stack)
    return root


def _attach_brace(parent: Directive, source: Source, line: int, by_line: bool) -> None:
    """Make the last directive of ``parent`` a block, for an opening brace that is on a separate line."""
    if not (by_line and parent.body and parent.body[-1].body is None):
        raise FencelineError(f"{source.at(line)}: a brace without a name before it")
    parent.body[-1].body = []


def _check_complete(source: Source, last_line: int, words: list[str], stack: list[Directive]) -> None:
    """Raise FencelineError if the file ends within a directive or a block."""
    if words:
        raise FencelineError(f"{source.at(last_line)}: the file ends within `{' '.join(words)}`")
    if len(stack) > 1:
        raise FencelineError(
            f"{source.at(stack[-1].line)}: the block `{' '.join(stack[-1].words)}` is not closed: the file is "
            "incomplete"
        )


def _missing_semicolon(source: Source, line: int, words: list[str]) -> FencelineError:
    return FencelineError(f"{source.at(line)}: `{' '.join(words)}` has no semicolon")


def _tokens(source: Source, number: int, text: str, comments: str) -> Iterator[str]:
    """Yield the tokens of a line. A quoted word keeps its opening quote, to distinguish it from punctuation."""
    position = 0
    while match := _TOKEN.search(text, position):
        position = match.end()
        if match["bad"]:
            raise FencelineError(f"{source.at(number)}: a quotation mark is not closed")
        if match["word"] and match["word"][0] in comments:
            return
        if match["word"] and "!" in comments and (comment_start := re.search(r"(?<!\\)[#!]", match["word"])):
            yield match["word"][: comment_start.start()]  # in keepalived, a comment may start in the middle of a word
            return
        yield f'"{match["quoted"]}' if match["quoted"] is not None else match["mark"] or match["word"]

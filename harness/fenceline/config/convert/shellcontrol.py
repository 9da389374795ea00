"""What decides, in a shell script that is read and not run, which of its commands are called, and how often."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

from fenceline.config.convert.shellpatterns import pattern
from fenceline.config.convert.shellvalues import Status, Values, holds, is_known, unknown
from fenceline.config.convert.shellwords import Words

if TYPE_CHECKING:
    from tree_sitter import Node

_MOST_ROUNDS = 512
_ENDLESS = f"its loop is followed for only {_MOST_ROUNDS} rounds"
#: What asks a machine who it is.
_OWN_NAME = re.compile(r"hostname|HOSTNAME|uname -n|\bHOST\b")
#: A question whose answer is yes: `[[ $REPLY =~ ^[Yy]$ ]]`, `[ "$answer" = "yes" ]`.
_IS_YES = re.compile(r"""\$\{?\w+\}?["']?\s+(=~|==?)\s+\^?["']?(\[(yY|Yy)\]|[yY](es|ES)?\b)""")


#: What a menu offers: each is chosen at its time.
_CHOICE = re.compile(r"\(?\s*[\"']?(\d+|\*|\?)[\"']?\s*\)")


def _commands(item: Node) -> list[Node]:
    """What a branch of ``case`` does."""
    cut = next((index for index, one in enumerate(item.children) if one.type == ")"), 0)
    return [one for one in item.children[cut + 1:] if one.is_named]


class Reader(Protocol):
    """Who takes the ``commands`` that matter."""

    commands: frozenset[str]
    #: {file: its lines} of what the script writes.
    files: dict[str, list[tuple[int, str]]]

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Takes one of the line ``line``: its words know theirs. ``text`` are the lines that it reads, with their
        numbers. What is not known is in it as ``shellvalues.unknown``."""

    def unread(self, line: int, text: str, why: str) -> None:
        """Says that the command ``text`` is not read."""


class Left(Exception):
    """exit, return, break or continue."""

    def __init__(self, how: str) -> None:
        self.how = how


class Control:
    """The lists, conditions and loops of a script; ``shell`` has the rest, and says what a command does."""

    _reader: Reader
    _values: Values
    _words: Words

    def _list(self, node: Node) -> Status:
        left, right = node.named_children[0], node.named_children[-1]
        status = self._any(left)
        goes_on = any(one.type == "&&" for one in node.children)
        if status is Status.OPEN:
            return self._on_some_node([right]) if self._asks_who(left) else self._unread(right)
        if (status is Status.NO) == goes_on:
            return status
        return self._any(right)

    def _if(self, node: Node) -> Status:
        condition, branch, state = [], [], "if"
        others: list[Node] = []
        for one in node.children:
            if one.type in ("then", "fi"):
                state = one.type
            elif one.type in ("elif_clause", "else_clause"):
                others.append(one)
            elif one.is_named:
                (condition if state == "if" else branch).append(one)
        status = [self._any(one) for one in condition][-1:] or [Status.OPEN]
        if status[0] in (Status.OPEN, Status.GUESS) and not any(
                self._words.said(one).split()[0] in self._reader.commands for one in condition):
            if any(map(self._asks_who, condition)):
                return self._on_some_node([*branch, *others])
            if any(_IS_YES.search(self._words.said(one)) for one in condition):
                return [Status.YES, *(self._any(one) for one in branch)][-1]
            for one in (*branch, *others):
                self._unread(one)
            return Status.OPEN
        if status[0] is not Status.NO:
            return [Status.YES, *(self._any(one) for one in branch)][-1]
        for one in others:
            if one.type == "else_clause":
                return self._block(one)
            inner = self._if(one)
            if inner is not Status.NO:
                return inner
        return Status.NO if node.type == "elif_clause" else Status.YES

    def _asks_who(self, condition: Node) -> bool:
        """Whether ``condition`` is about the name of the machine that runs the script."""
        return _OWN_NAME.search(self._values.fill(self._words.said(condition))) is not None

    def _on_some_node(self, branches: Sequence[Node]) -> Status:
        """Runs all ``branches``: the script is run on every node, and the cluster is told by whichever it is. What they
        assign is not known after them."""
        for one in branches:
            try:
                if one.type == "elif_clause":
                    self._if(one)
                else:
                    self._any(one)
            except Left:
                pass  # on that node
        rest = list(branches)
        for one in rest:  # grows as it goes
            rest += one.named_children
            if one.type == "variable_assignment" and one.named_children[0].type == "variable_name":
                name = self._words.said(one.named_children[0])
                self._values.told[name] = unknown(name)
        return Status.OPEN

    def _while(self, node: Node) -> Status:
        condition, body = node.named_children[0], node.named_children[-1]
        until = self._words.said(node).startswith("until")
        if not re.search(r"=|\bread\b", said := self._words.said(body)) and not any(map(self._matters, said.split())):
            return Status.YES  # it waits for something: that comes
        for _ in range(_MOST_ROUNDS):
            status = self._any(condition)
            if status in (Status.OPEN, Status.GUESS):
                return self._unread(body)
            if (status is Status.NO) != until:
                return Status.YES
            if self._loops(body):
                return Status.YES
        return self._unread(body, _ENDLESS)

    def _loops(self, body: Node) -> bool:
        """One round; whether it was the last."""
        try:
            self._any(body)
        except Left as left:
            if left.how not in ("break", "continue"):
                raise
            return left.how == "break"
        return False

    def _count_up(self, node: Node) -> Status:
        """``for ((i=0; i<3; i++))``."""
        body = node.named_children[-1]
        head = re.search(r"\(\((.*?);(.*?);(.*)\)\)", self._words.said(node).partition("\ndo")[0].partition("; do")[0],
                         re.DOTALL)
        if head is None:
            return self._unread(node)
        self._values.number(head[1] or "0")
        for _ in range(_MOST_ROUNDS):
            status = holds(f"(({head[2].strip() or 1}))", self._values)
            if status is Status.OPEN:
                return self._unread(body)
            if status is Status.NO or self._loops(body):
                return Status.YES
            self._values.number(head[3] or "0")
        return self._unread(body, _ENDLESS)

    def _for(self, node: Node) -> Status:
        name, *values, body = node.named_children
        words = [word for one in values for word in self._words.of(one)] if values else self._values.all("@")
        if not all(map(is_known, words)):
            return self._unread(body, "what it is repeated for is not known")
        for word in words:
            self._values.told[self._words.said(name)] = word
            if self._loops(body):
                break
        return Status.YES

    def _case(self, node: Node) -> Status:
        value, *items = node.named_children
        text = " ".join(self._words.of(value, splits=False))
        if not is_known(text):
            if _OWN_NAME.search(text):
                return self._on_some_node([one for item in items for one in _commands(item)])
            if all(map(_CHOICE.match, map(self._words.said, items))):
                return self._on_some_node([one for item in items for one in _commands(item)])
            telling = [item for item in items if any(map(self._matters, self._words.said(item).split()))]
            if len(telling) == 1 and self._values.is_argument(text):
                # setup.sh init|status: who hands it over means that which makes the cluster
                return [Status.YES, *(self._any(one) for one in telling[0].named_children[1:])][-1]
            return self._unread(node)
        for item in items:
            cut = next((index for index, one in enumerate(item.children) if one.type == ")"), 0)
            patterns = [self._words.said(one) for one in item.children[:cut] if one.is_named]
            if any(re.fullmatch(pattern(one, self._values.fill), text, re.DOTALL) for one in patterns):
                return [Status.YES, *(self._any(one) for one in item.children[cut + 1:] if one.is_named)][-1]
        return Status.YES

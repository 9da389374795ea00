"""Control flow of the shell interpreter: lists, conditionals and loops, as nodes of tree-sitter's bash grammar."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol

from fenceline.config.formats.shell.patterns import glob_to_regex
from fenceline.config.formats.shell.variables import Status, Variables, evaluate_test, is_known, unknown
from fenceline.config.formats.shell.words import WordExpander

if TYPE_CHECKING:
    from tree_sitter import Node

_MAX_ITERATIONS = 512
_ENDLESS = f"its loop is followed for only {_MAX_ITERATIONS} rounds"
#: Ways in which a script asks for the host name.
_HOSTNAME = re.compile(r"hostname|HOSTNAME|uname -n|\bHOST\b")
#: A confirmation prompt, assumed to be answered with yes: `[[ $REPLY =~ ^[Yy]$ ]]`, `[ "$answer" = "yes" ]`.
_IS_YES = re.compile(r"""\$\{?\w+\}?["']?\s+(=~|==?)\s+\^?["']?(\[(yY|Yy)\]|[yY](es|ES)?\b)""")


#: An entry of an interactive menu. Every entry is assumed to be chosen at some time.
_MENU_ENTRY = re.compile(r"\(?\s*[\"']?(\d+|\*|\?)[\"']?\s*\)")


def _branch_commands(item: Node) -> list[Node]:
    """Return the commands of one ``case`` branch."""
    cut = next((index for index, child in enumerate(item.children) if child.type == ")"), 0)
    return [child for child in item.children[cut + 1 :] if child.is_named]


class CommandHandler(Protocol):
    """Receives a script's calls of the programs named in ``commands``."""

    commands: frozenset[str]
    #: {path: numbered lines} of the files that the script writes.
    files: dict[str, list[tuple[int, str]]]

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Handle one call, and return its exit status.

        Args:
            line: The line of the call.
            words: The command and its arguments. Unknown values appear as the markers of ``variables.unknown``.
            text: The numbered lines of its standard input.
        """

    def skipped(self, line: int, text: str, reason: str) -> None:
        """Report that the command ``text`` was skipped."""


class Jump(Exception):
    """Raised for ``exit``, ``return``, ``break`` or ``continue``."""

    def __init__(self, keyword: str) -> None:
        self.keyword = keyword


class ControlFlow:
    """The part of the interpreter that evaluates lists, conditionals and loops."""

    _handler: CommandHandler
    _variables: Variables
    _words: WordExpander
    # The interpreter implements these as methods.
    _execute: Callable[[Node], Status]
    _block: Callable[[Node], Status]
    _skip: Callable[..., Status]
    _is_relevant: Callable[[str], bool]

    def _list(self, node: Node) -> Status:
        left, right = node.named_children[0], node.named_children[-1]
        status = self._execute(left)
        is_and = any(child.type == "&&" for child in node.children)
        if status is Status.UNKNOWN:
            return self._run_all_branches([right]) if self._tests_hostname(left) else self._skip(right)
        if (status is Status.FAILURE) == is_and:
            return status
        return self._execute(right)

    def _execute_all(self, nodes: Sequence[Node]) -> Status:
        """Run ``nodes`` in order, and return the status of the last, or SUCCESS if there is none."""
        status = Status.SUCCESS
        for node in nodes:
            status = self._execute(node)
        return status

    def _if(self, node: Node) -> Status:
        condition: list[Node] = []
        branch: list[Node] = []
        state = "if"
        others: list[Node] = []
        for child in node.children:
            if child.type in ("then", "fi"):
                state = child.type
            elif child.type in ("elif_clause", "else_clause"):
                others.append(child)
            elif child.is_named:
                (condition if state == "if" else branch).append(child)
        status = self._execute_all(condition) if condition else Status.UNKNOWN
        if status in (Status.UNKNOWN, Status.ASSUMED_SUCCESS) and not any(
            self._words.text_of(child).split()[0] in self._handler.commands for child in condition
        ):
            if any(map(self._tests_hostname, condition)):
                return self._run_all_branches([*branch, *others])
            if any(_IS_YES.search(self._words.text_of(child)) for child in condition):
                return self._execute_all(branch)
            for child in (*branch, *others):
                self._skip(child)
            return Status.UNKNOWN
        if status is not Status.FAILURE:
            return self._execute_all(branch)
        for child in others:
            if child.type == "else_clause":
                return self._block(child)
            inner = self._if(child)
            if inner is not Status.FAILURE:
                return inner
        return Status.FAILURE if node.type == "elif_clause" else Status.SUCCESS

    def _tests_hostname(self, condition: Node) -> bool:
        """Return whether ``condition`` tests the name of the host that runs the script."""
        return _HOSTNAME.search(self._variables.expand(self._words.text_of(condition))) is not None

    def _run_all_branches(self, branches: Sequence[Node]) -> Status:
        """Run all ``branches``, since the script runs on every node and each branch configures the same cluster.

        The variables that the branches assign are unknown afterwards.
        """
        for child in branches:
            try:
                if child.type == "elif_clause":
                    self._if(child)
                else:
                    self._execute(child)
            except Jump:
                pass  # the jump affects only that node
        queue = list(branches)
        for child in queue:  # breadth first: the list grows during the loop
            queue += child.named_children
            if child.type == "variable_assignment" and child.named_children[0].type == "variable_name":
                name = self._words.text_of(child.named_children[0])
                self._variables.by_name[name] = unknown(name)
        return Status.UNKNOWN

    def _while(self, node: Node) -> Status:
        condition, body = node.named_children[0], node.named_children[-1]
        until = self._words.text_of(node).startswith("until")
        if not re.search(r"=|\bread\b", body_text := self._words.text_of(body)) and not any(
            map(self._is_relevant, body_text.split())
        ):
            return Status.SUCCESS  # a wait loop, assumed to end
        for _ in range(_MAX_ITERATIONS):
            status = self._execute(condition)
            if status in (Status.UNKNOWN, Status.ASSUMED_SUCCESS):
                return self._skip(body)
            if (status is Status.FAILURE) != until:
                return Status.SUCCESS
            if self._run_iteration(body):
                return Status.SUCCESS
        return self._skip(body, _ENDLESS)

    def _run_iteration(self, body: Node) -> bool:
        """Run one iteration, and return whether it ends the loop."""
        try:
            self._execute(body)
        except Jump as jump:
            if jump.keyword not in ("break", "continue"):
                raise
            return jump.keyword == "break"
        return False

    def _c_style_for(self, node: Node) -> Status:
        """Run ``for ((i=0; i<3; i++))``."""
        body = node.named_children[-1]
        head = re.search(
            r"\(\((.*?);(.*?);(.*)\)\)", self._words.text_of(node).partition("\ndo")[0].partition("; do")[0], re.DOTALL
        )
        if head is None:
            return self._skip(node)
        self._variables.arithmetic(head[1] or "0")
        for _ in range(_MAX_ITERATIONS):
            status = evaluate_test(f"(({head[2].strip() or 1}))", self._variables)
            if status is Status.UNKNOWN:
                return self._skip(body)
            if status is Status.FAILURE or self._run_iteration(body):
                return Status.SUCCESS
            self._variables.arithmetic(head[3] or "0")
        return self._skip(body, _ENDLESS)

    def _for(self, node: Node) -> Status:
        name, *values, body = node.named_children
        words = (
            [word for child in values for word in self._words.expand(child)]
            if values
            else self._variables.expand_parameter("@")
        )
        if not all(map(is_known, words)):
            return self._skip(body, "the values of its loop are not known")
        for word in words:
            self._variables.by_name[self._words.text_of(name)] = word
            if self._run_iteration(body):
                break
        return Status.SUCCESS

    def _case(self, node: Node) -> Status:
        value, *items = node.named_children
        text = " ".join(self._words.expand(value, splits=False))
        if not is_known(text):
            if _HOSTNAME.search(text):
                return self._run_all_branches([child for item in items for child in _branch_commands(item)])
            if all(map(_MENU_ENTRY.match, map(self._words.text_of, items))):
                return self._run_all_branches([child for item in items for child in _branch_commands(item)])
            relevant_items = [item for item in items if any(map(self._is_relevant, self._words.text_of(item).split()))]
            if len(relevant_items) == 1 and self._variables.is_argument(text):
                # setup.sh init|status: assume the one argument that configures the cluster
                return self._execute_all(relevant_items[0].named_children[1:])
            return self._skip(node)
        for item in items:
            cut = next((index for index, child in enumerate(item.children) if child.type == ")"), 0)
            patterns = [self._words.text_of(child) for child in item.children[:cut] if child.is_named]
            if any(re.fullmatch(glob_to_regex(child, self._variables.expand), text, re.DOTALL) for child in patterns):
                return self._execute_all(_branch_commands(item))
        return Status.SUCCESS

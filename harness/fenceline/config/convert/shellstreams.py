"""What the commands of a shell script, which is read and not run, hand to each other: here-documents, files that it
writes, and pipes."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from fenceline.config.formats.cib.builder import line_of
from fenceline.config.convert.shellcontrol import Control
from fenceline.config.convert.shellprints import filtered, printed
from fenceline.config.convert.shellvalues import Status, is_known

if TYPE_CHECKING:
    from tree_sitter import Node

#: Statements of which what they print is known by running them.
TELLS = ("list", "if_statement", "case_statement", "test_command", "for_statement", "while_statement",
          "c_style_for_statement")


class Streams(Control):
    """Redirections and pipelines; ``shell`` has the rest, and says what a command does with what it reads."""

    #: Lines with their numbers, which a loop or a function reads.
    _input: list[tuple[int, str]]
    #: What a function prints whose output is a value.
    _output: list[str] | None
    _functions: dict[str, Node]
    _matters: Callable[[str], bool]
    _substitute: Callable[[str], str]
    _command: Callable[..., Status]

    def _redirected(self, node: Node) -> Status:
        body, *redirects = node.named_children
        # `cat <<EOF > file`: what follows the mark is within the here-document's own
        redirects += [inner for one in redirects if one.type == "heredoc_redirect" for inner in one.named_children
                      if inner.type == "file_redirect"]
        text = next((self._document(one) for one in redirects if one.type in ("heredoc_redirect",
                                                                              "herestring_redirect")), None)
        # what follows the mark of a here-document in its line
        after = [inner for one in redirects if one.type == "heredoc_redirect" for inner in one.named_children
                 if inner.type in ("pipeline", "command", "list")]
        written = next((self._words.of(one.named_children[-1]) for one in redirects if one.type == "file_redirect"
                        and any(part.type in (">", ">>") for part in one.children)), [])
        if written and (printed := self._printed(node)) is not None:
            adds = any(part.type == ">>" for one in redirects for part in one.children)
            self._reader.files[written[0]] = [*(self._reader.files.get(written[0], ()) if adds else ()), *printed]
            return Status.YES
        read = next((self._words.of(one.named_children[-1]) for one in redirects if one.type == "file_redirect"
                     and any(part.type == "<" for part in one.children)), [])
        if read and read[0] in self._reader.files:
            text = self._reader.files[read[0]]
        told = next((one.named_children[-1] for one in redirects if one.type == "file_redirect"
                     and one.named_children[-1].type == "process_substitution"), None)
        if told is not None:  # < <(command)
            made = self._substitute(self._words.said(told)[2:-1])
            if not is_known(made):
                return self._unread(body)
            text = [(told.start_point[0] + 1, line) for line in made.splitlines()]
        if text is None:
            return self._any(body)
        if after and not (body.type == "command" and {*self._all_words(body)[:2]} & self._reader.commands):
            rest = after[0].named_children if after[0].type == "pipeline" else after
            return self._fed(after[0], text) if after[0].type == "list" else self._through([body, *rest], text)
        return self._fed(body, text)

    def _fed(self, node: Node, text: list[tuple[int, str]]) -> Status:
        """Runs ``node``, which reads ``text``."""
        if node.type == "pipeline":  # what is behind `cat <<EOF |`
            return self._through(node.named_children, text)
        if node.type == "command":
            return Status.YES if self._tees(node, text) else self._command(node, text)
        before, self._input = self._input, text
        try:
            return self._any(node)
        finally:
            self._input = before

    def _tees(self, node: Node, text: list[tuple[int, str]]) -> bool:
        """Whether ``node`` is tee, which writes ``text`` into its files."""
        words = [word for word in self._all_words(node) if word != "sudo"] if node.type == "command" else []
        for name in (word for word in words[1:] if not word.startswith("-")) if words[:1] == ["tee"] else ():
            before = self._reader.files.get(name, ()) if "-a" in words else ()
            self._reader.files[name] = [*before, *text]
        return words[:1] == ["tee"]

    def _through(self, parts: Sequence[Node], text: list[tuple[int, str]]) -> Status:
        """Runs the last of ``parts``, which reads what the others make of ``text``."""
        last = parts[-1]
        for one in parts:
            if self._tees(one, text):
                continue
            if one is last:
                return self._fed(last, text)
            words = [word for word in self._all_words(one) if word != "sudo"] if one.type == "command" else []
            made = filtered(words, "\n".join(line for _, line in text))
            if made is None or not text:
                return self._unread(last)
            text = [(text[min(index, len(text) - 1)][0], line) for index, line in enumerate(made.splitlines())]
        return Status.YES

    def _document(self, node: Node) -> list[tuple[int, str]]:
        if node.type == "herestring_redirect":
            text = " ".join(self._words.of(node.named_children[0], splits=False))
            return [(node.start_point[0] + 1, line) for line in text.splitlines() or [""]]
        body = next((one for one in node.named_children if one.type == "heredoc_body"), None)
        start = next(one for one in node.named_children if one.type == "heredoc_start")
        if body is None:
            return []
        text = self._words.said(body)
        text = text if self._words.said(start)[:1] in ("'", '"', "\\") else self._values.fill(text)
        first, text = body.start_point[0] + 1, text.rstrip("\t")  # what stands before the mark at its end
        return [(number, line.lstrip("\t")) for number, line in enumerate(text.splitlines(), first)]

    def _pipeline(self, node: Node) -> Status:
        text: list[tuple[int, str]] | None = None
        status = Status.YES
        parts = node.named_children
        if len(parts) > 1 and (known := self._printed(parts[0], True) or self._grouped(parts[0])) is not None:
            return self._through(parts[1:], known)
        for one in parts:
            printed = self._printed(one, one is not parts[-1])
            if printed is None:
                status = self._fed(one, text) if text is not None else self._any(one)
            text = printed
        # `pcs resource | grep -q web`: whether there is one
        first, last = (self._words.said(one) for one in (parts[0], parts[-1]))
        asked = re.fullmatch(r"grep\s+(?:-\w+\s+)*[\"']?([\w.-]+)[\"']?.*", last, re.DOTALL)
        if asked and first.split()[0] in self._reader.commands:
            return self._reader.command(node.start_point[0] + 1, [first.split()[0], "?", asked[1]], ())
        return status

    def _grouped(self, node: Node) -> list[tuple[int, str]] | None:
        """What a block prints, or a function: ``{ echo ...; cat <<EOF; } |``; None where it does more than that."""
        words = self._words.said(node).split()
        if any(map(self._matters, words)) or not (
                node.type in ("compound_statement", "subshell", *TELLS) or words[0] in self._functions):
            return None
        before, self._output = self._output, []
        try:
            self._any(node)
            found: list[tuple[int, str]] = []
            ended = True
            for told in self._output:
                for line in told.splitlines(keepends=True):
                    found = [*found, (line_of(told, node.start_point[0] + 1), line.rstrip("\n"))] if ended else [
                        *found[:-1], (found[-1][0], found[-1][1] + line.rstrip("\n"))]
                    ended = line.endswith("\n")
            return found
        finally:
            self._output = before

    def _printed(self, node: Node, is_piped: bool = False) -> list[tuple[int, str]] | None:
        """What a command prints that only prints: echo, printf, cat with a here-document."""
        body = node.named_children[0] if node.type == "redirected_statement" else node
        if body.type != "command":
            return None
        words = [word for word in self._all_words(body) if word != "sudo"]
        if words[:1] == ["cat"]:
            return next((self._document(one) for one in node.named_children if one.type == "heredoc_redirect"), None)
        text = printed(words) if is_piped or self._output is None or node.type == "redirected_statement" else None
        return None if text is None else [(node.start_point[0] + 1, one) for one in text.splitlines()]

    def _all_words(self, command: Node) -> list[str]:
        return [word for one in command.named_children if not one.type.endswith("_redirect")
                and one.type != "variable_assignment"
                for word in self._words.of(one.named_children[0] if one.type == "command_name" else one)]

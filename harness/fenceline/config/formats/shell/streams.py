"""Input and output in the shell interpreter: here-documents, written files and pipes.

The interpreter reads a setup script without running it. It passes the calls of programs such as pcs or crm to its
handler (a ``CommandHandler``), which also keeps the files that the script would write. Text is passed around as
(line number in the script, line) pairs.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from fenceline.config.formats.cib.builder import line_of
from fenceline.config.formats.shell.commands import apply_filter, command_output
from fenceline.config.formats.shell.control_flow import ControlFlow
from fenceline.config.formats.shell.variables import Status, is_known

if TYPE_CHECKING:
    from tree_sitter import Node

#: Statements that must be interpreted to learn their output.
COMPOUND_STATEMENTS = (
    "list",
    "if_statement",
    "case_statement",
    "test_command",
    "for_statement",
    "while_statement",
    "c_style_for_statement",
)


class Streams(ControlFlow):
    """The part of the interpreter that evaluates redirections and pipelines."""

    #: The numbered input lines of the current loop or function.
    _input: list[tuple[int, str]]
    #: The captured output, while a command substitution is evaluated.
    _output: list[str] | None
    _functions: dict[str, Node]
    _substitute: Callable[[str], str]
    _command: Callable[..., Status]

    def _redirected(self, node: Node) -> Status:
        body, *redirects = node.named_children
        # In `cat <<EOF > file`, the parser puts the file redirect inside the here-document's node.
        redirects += [
            inner
            for redirect in redirects
            if redirect.type == "heredoc_redirect"
            for inner in redirect.named_children
            if inner.type == "file_redirect"
        ]
        text = next(
            (
                self._heredoc_lines(redirect)
                for redirect in redirects
                if redirect.type in ("heredoc_redirect", "herestring_redirect")
            ),
            None,
        )
        # The commands that follow the here-document's delimiter on the same line.
        after = [
            inner
            for redirect in redirects
            if redirect.type == "heredoc_redirect"
            for inner in redirect.named_children
            if inner.type in ("pipeline", "command", "list")
        ]
        output_path = next(
            (
                self._words.expand(redirect.named_children[-1])
                for redirect in redirects
                if redirect.type == "file_redirect" and any(token.type in (">", ">>") for token in redirect.children)
            ),
            [],
        )
        if output_path and (output_lines := self._printed_lines(node)) is not None:
            appends = any(token.type == ">>" for redirect in redirects for token in redirect.children)
            self._handler.files[output_path[0]] = [
                *(self._handler.files.get(output_path[0], ()) if appends else ()),
                *output_lines,
            ]
            return Status.SUCCESS
        input_path = next(
            (
                self._words.expand(redirect.named_children[-1])
                for redirect in redirects
                if redirect.type == "file_redirect" and any(token.type == "<" for token in redirect.children)
            ),
            [],
        )
        if input_path and input_path[0] in self._handler.files:
            text = self._handler.files[input_path[0]]
        substitution = next(
            (
                redirect.named_children[-1]
                for redirect in redirects
                if redirect.type == "file_redirect" and redirect.named_children[-1].type == "process_substitution"
            ),
            None,
        )
        if substitution is not None:  # < <(command)
            output = self._substitute(self._words.text_of(substitution)[2:-1])
            if not is_known(output):
                return self._skip(body)
            text = [(substitution.start_point[0] + 1, line) for line in output.splitlines()]
        if text is None:
            return self._execute(body)
        if after and not (body.type == "command" and {*self._all_words(body)[:2]} & self._handler.commands):
            rest = after[0].named_children if after[0].type == "pipeline" else after
            return (
                self._run_with_input(after[0], text)
                if after[0].type == "list"
                else self._pipe_through([body, *rest], text)
            )
        return self._run_with_input(body, text)

    def _run_with_input(self, node: Node, text: list[tuple[int, str]]) -> Status:
        """Run ``node`` with ``text`` as its standard input."""
        if node.type == "pipeline":  # the rest of `cat <<EOF | ...`
            return self._pipe_through(node.named_children, text)
        if node.type == "command":
            return Status.SUCCESS if self._handle_tee(node, text) else self._command(node, text)
        before, self._input = self._input, text
        try:
            return self._execute(node)
        finally:
            self._input = before

    def _handle_tee(self, node: Node, text: list[tuple[int, str]]) -> bool:
        """If ``node`` is tee, write ``text`` to its files and return True."""
        words = [word for word in self._all_words(node) if word != "sudo"] if node.type == "command" else []
        if words[:1] != ["tee"]:
            return False
        for name in (word for word in words[1:] if not word.startswith("-")):
            before = self._handler.files.get(name, ()) if "-a" in words else ()
            self._handler.files[name] = [*before, *text]
        return True

    def _pipe_through(self, stages: Sequence[Node], text: list[tuple[int, str]]) -> Status:
        """Pass ``text`` through the filters in ``stages``, and run the last stage on the result."""
        last = stages[-1]
        for stage in stages:
            if self._handle_tee(stage, text):
                continue
            if stage is last:
                return self._run_with_input(last, text)
            words = [word for word in self._all_words(stage) if word != "sudo"] if stage.type == "command" else []
            output = apply_filter(words, "\n".join(line for _, line in text))
            if output is None or not text:
                return self._skip(last)
            text = [(text[min(index, len(text) - 1)][0], line) for index, line in enumerate(output.splitlines())]
        return Status.SUCCESS

    def _heredoc_lines(self, node: Node) -> list[tuple[int, str]]:
        if node.type == "herestring_redirect":
            text = " ".join(self._words.expand(node.named_children[0], splits=False))
            return [(node.start_point[0] + 1, line) for line in text.splitlines() or [""]]
        body = next((child for child in node.named_children if child.type == "heredoc_body"), None)
        start = next(child for child in node.named_children if child.type == "heredoc_start")
        if body is None:
            return []
        text = self._words.text_of(body)
        text = text if self._words.text_of(start)[:1] in ("'", '"', "\\") else self._variables.expand(text)
        first, text = body.start_point[0] + 1, text.rstrip("\t")  # the indentation of the closing delimiter
        return [(number, line.lstrip("\t")) for number, line in enumerate(text.splitlines(), first)]

    def _pipeline(self, node: Node) -> Status:
        text: list[tuple[int, str]] | None = None
        status = Status.SUCCESS
        stages = node.named_children
        if (
            len(stages) > 1
            and (known := self._printed_lines(stages[0], True) or self._block_output(stages[0])) is not None
        ):
            return self._pipe_through(stages[1:], known)
        for stage in stages:
            output = self._printed_lines(stage, stage is not stages[-1])
            if output is None:
                status = self._run_with_input(stage, text) if text is not None else self._execute(stage)
            text = output
        # `pcs resource | grep -q web` asks whether the resource exists. The handler gets that as `pcs ? web`.
        first, last = (self._words.text_of(stage) for stage in (stages[0], stages[-1]))
        grep = re.fullmatch(r"grep\s+(?:-\w+\s+)*[\"']?([\w.-]+)[\"']?.*", last, re.DOTALL)
        if grep and first.split()[0] in self._handler.commands:
            return self._handler.command(node.start_point[0] + 1, [first.split()[0], "?", grep[1]], ())
        return status

    def _block_output(self, node: Node) -> list[tuple[int, str]] | None:
        """Return the output of a block or function (``{ echo ...; cat <<EOF; } |``).

        Return None if ``node`` is neither, or if it calls one of the handler's commands.
        """
        words = self._words.text_of(node).split()
        if any(map(self._is_relevant, words)) or not (
            node.type in ("compound_statement", "subshell", *COMPOUND_STATEMENTS) or words[0] in self._functions
        ):
            return None
        before, self._output = self._output, []
        try:
            self._execute(node)
            lines: list[tuple[int, str]] = []
            ended = True
            for chunk in self._output:
                for line in chunk.splitlines(keepends=True):
                    lines = (
                        [*lines, (line_of(chunk, node.start_point[0] + 1), line.rstrip("\n"))]
                        if ended
                        else [*lines[:-1], (lines[-1][0], lines[-1][1] + line.rstrip("\n"))]
                    )
                    ended = line.endswith("\n")
            return lines
        finally:
            self._output = before

    def _printed_lines(self, node: Node, is_piped: bool = False) -> list[tuple[int, str]] | None:
        """Return the output of echo, printf, or cat with a here-document; None for other commands."""
        body = node.named_children[0] if node.type == "redirected_statement" else node
        if body.type != "command":
            return None
        words = [word for word in self._all_words(body) if word != "sudo"]
        if words[:1] == ["cat"]:
            return next(
                (self._heredoc_lines(child) for child in node.named_children if child.type == "heredoc_redirect"), None
            )
        # While output is captured, an echo that is neither piped nor redirected is left to ``_command`` to capture.
        text = (
            command_output(words) if is_piped or self._output is None or node.type == "redirected_statement" else None
        )
        return None if text is None else [(node.start_point[0] + 1, line) for line in text.splitlines()]

    def _all_words(self, command: Node) -> list[str]:
        return [
            word
            for child in command.named_children
            if not child.type.endswith("_redirect") and child.type != "variable_assignment"
            for word in self._words.expand(child.named_children[0] if child.type == "command_name" else child)
        ]

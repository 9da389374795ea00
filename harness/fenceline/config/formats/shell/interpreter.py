"""Interpret a shell script without running it, and pass its commands to a handler in order.

Variables, arrays, functions, loops, conditions and here-documents are evaluated as bash would. Commands that depend on
the state of the machine are reported as skipped.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, cast

from fenceline.config.formats.cib.builder import Word, line_of
from fenceline.config.formats.limits import MIB, Allowance, cpu_limit
from fenceline.config.formats.shell.commands import apply_filter, command_output, wrapped_commands, xargs_commands
from fenceline.config.formats.shell.control_flow import CommandHandler, Jump
from fenceline.config.formats.shell.streams import COMPOUND_STATEMENTS, Streams
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX, blank_output
from fenceline.config.formats.shell.variables import (
    UNKNOWN,
    Status,
    Value,
    Variables,
    evaluate_test,
    is_known,
    mask_operators,
    unknown,
)
from fenceline.config.formats.shell.words import WordExpander
from fenceline.config.formats.source import Source, oversized_numbers_explained
from fenceline.core.errors import FencelineError

if TYPE_CHECKING:
    from tree_sitter import Node, Parser

_MAX_STATEMENTS, _MAX_CHARACTERS, _MAX_CPU_S, _MAX_CALL_DEPTH = 50_000, 32 * MIB, 10.0, 40
_REMEDY = "write out its commands, or leave it out"
_PRINT_COMMANDS = ("echo", "printf")
#: Commands that only run another command.
_PREFIX_COMMANDS = ("sudo", "command", "exec", "time", "env", "nohup", "eval", "builtin")
#: Commands that print the path of a program.
_LOOKUP_COMMANDS = ("which", "command -v", "type -p", "type -P")
#: Commands whose result depends on the state of the machine.
_INSPECTING_COMMANDS = (
    "grep",
    "egrep",
    "test",
    "systemctl",
    "which",
    "type",
    "id",
    "diff",
    "cmp",
    "pgrep",
    "rpm",
    "dpkg",
    "getent",
    "hostname",
    "ping",
    "lsblk",
    "blkid",
    "mountpoint",
    "ip",
    "crm_mon",
    "corosync-quorumtool",
    "drbdadm",
)


@functools.cache
def _parser() -> Parser:
    # Imported late, since only shell scripts need it.
    import tree_sitter
    import tree_sitter_bash

    return tree_sitter.Parser(tree_sitter.Language(tree_sitter_bash.language()))


#: The prompt or history number before a command that was copied from a terminal.
_PROMPT = re.compile(
    rf"^[ \t]*(?:{HISTORY_PREFIX}(?=(?:sudo )?(?:pcs|crm) )|"
    r"\[[^\]\n]*\][#$][ \t]*|"
    r"(?:\$|[\w.@~:/-]+[#$])[ \t]+(?=(?:sudo )?(?:pcs|crm) )|"
    r"\[[\w.,*-]+\][ \t]+(?=\w))",
    re.MULTILINE,
)
#: The continuation prompt.
_CONTINUATION_PROMPT = re.compile(r"(?<=\\\n)> ?(?=[\w-])")

#: A comment inside a multi-line command.
_INNER_COMMENT = re.compile(r"(?<=\s)`#[^`\n]*`")
#: The obsolete arithmetic syntax ``$[i + 1]``.
_OLD_ARITHMETIC = re.compile(r"\$\[([\w$ +*/%-]+)\]")
#: Expansions such as ``${MAP:+$MAP;}``, which tree-sitter's grammar, unlike bash, ends at the operator.
_EXPANSION_WITH_OPERATOR = re.compile(r"\$\{\w+(?:\[[^\]]*\])?:?[-+=][^{}`()]*[;|&<>][^{}`()]*\}")


def interpret_script(source: Source, handler: CommandHandler) -> None:
    """Interpret ``source``, and pass the commands that ``handler`` asks for to it.

    Raises:
        FencelineError: If a quotation mark or a block is not closed.
        InputLimitError: If its loops, functions, variables or patterns take too much work to follow.
    """
    text = blank_output(source.text.replace("\r", ""))
    text = _EXPANSION_WITH_OPERATOR.sub(lambda match: mask_operators(match[0]), text)
    text = _INNER_COMMENT.sub("", _OLD_ARITHMETIC.sub(r"$((\1))", text))
    script = _PROMPT.sub("", _CONTINUATION_PROMPT.sub("", text)).encode(errors="replace")
    root = _parser().parse(script).root_node
    queue = [root] if root.has_error else []
    for node in queue:  # breadth first: the list grows during the loop
        queue += node.children
        first_byte = script[node.start_byte : node.end_byte][:1]
        if node.is_missing or (node.type == "ERROR" and first_byte in (b"'", b'"')):
            if node.is_missing and node.type == ";":
                raise FencelineError(
                    f"{source.at(node.start_point[0] + 1)}: bash refuses this line: put parentheses and other "
                    "special characters in quotation marks: '( a b )'"
                )
            problem = "a quotation mark is not closed"
            if node.is_missing and node.type != '"':
                problem = f"there is no `{node.type}`"
            culprit = node.parent if node.is_missing and node.parent else node
            raise FencelineError(f"{source.at(culprit.start_point[0] + 1)}: {problem}: the script is incomplete")
    with (
        cpu_limit(_MAX_CPU_S, f"{source.name}: following the script takes more than {_MAX_CPU_S:g} s: {_REMEDY}"),
        oversized_numbers_explained([source]),
    ):
        _Interpreter(script, handler, _WorkBudget(source)).run_all(root)


class _WorkBudget:
    """The work budget of a script, shared with its subshells."""

    def __init__(self, source: Source) -> None:
        self._source, self._line = source, 1
        self._statements = Allowance(
            _MAX_STATEMENTS, f"the script runs more than {_MAX_STATEMENTS:,} statements: {_REMEDY}"
        )
        self._characters = Allowance(
            _MAX_CHARACTERS, f"the script expands to more than {_MAX_CHARACTERS // MIB} MiB: {_REMEDY}"
        )

    def begin(self, statement: Node) -> None:
        """Count ``statement``."""
        self._line = statement.start_point[0] + 1
        self._statements.spend(1, self._source.at(self._line))

    def spend(self, characters: int) -> None:
        """Count ``characters`` that the current statement produced."""
        self._characters.spend(characters, self._source.at(self._line))


def _appended(previous: object, value: str | list[str] | dict[str, str]) -> str | list[str] | dict[str, str]:
    """Return the result of ``+=``. A value of another type replaces the previous one."""
    if type(previous) is not type(value):
        return value
    if isinstance(value, dict):
        return {**cast("dict[str, str]", previous), **value}
    if isinstance(value, list):
        return cast("list[str]", previous) + value
    return cast(str, previous) + value


class _Interpreter(Streams):
    def __init__(self, text: bytes, handler: CommandHandler, budget: _WorkBudget) -> None:
        self._text, self._handler, self._budget = text, handler, budget
        self._executed_substitutions: set[tuple[int, str]] = set()
        self._variables = Variables(self._substitute, budget.spend)
        self._words = WordExpander(text, self._variables, self._substitute)
        self._functions: dict[str, Node] = {}
        self._depth = 0
        self._input: list[tuple[int, str]] = []
        #: The captured output, while a command substitution is evaluated.
        self._output: list[str] | None = None
        #: {local variable of the current function: its value outside the function}
        self._shadowed: dict[str, Value | None] = {}
        self._dispatch: dict[str, Callable[[Node], Status]] = {
            "variable_assignment": self._assign,
            "declaration_command": self._declare,
            "command": self._command,
            "redirected_statement": self._redirected,
            "pipeline": self._pipeline,
            "list": self._list,
            "negated_command": lambda node: ~self._execute(node.named_children[0]),
            "if_statement": self._if,
            "while_statement": self._while,
            "for_statement": self._for,
            "case_statement": self._case,
            "function_definition": self._define,
            "compound_statement": self._block,
            "test_command": lambda node: evaluate_test(self._words.text_of(node), self._variables),
            "do_group": self._block,
            "subshell": self._block,
            "variable_assignments": self._block,
            "else_clause": self._block,
            "comment": lambda node: Status.SUCCESS,
            "c_style_for_statement": self._c_style_for,
            "unset_command": self._unset,
            "ERROR": self._skip,
        }

    def run_all(self, root: Node) -> None:
        """Run the whole script."""
        for index, statement in enumerate(root.named_children):
            try:
                self._execute(statement)
            except Jump as jump:
                if jump.keyword == "exit":
                    for later in root.named_children[index + 1 :]:
                        self._skip(later, "the script exits before it")
                    return
            except RecursionError:
                self._skip(statement, "it calls itself")

    def _execute(self, node: Node) -> Status:
        self._budget.begin(node)
        return self._dispatch.get(node.type, self._skip)(node)

    def _block(self, node: Node) -> Status:
        if self._words.text_of(node).startswith("(("):
            return evaluate_test(self._words.text_of(node), self._variables)
        return self._execute_all(node.named_children)

    def _skip(self, node: Node, reason: str = "it depends on values known only at run time") -> Status:
        """Report the commands in ``node`` as skipped, and mark the variables that it assigns as unknown."""
        stack, reported_lines = [node], set()
        if self._output is not None:
            self._output.append(unknown("run-time output"))
        while stack:
            child = stack.pop()
            stack += reversed(child.named_children)
            if child.type == "variable_assignment" and child.named_children[0].type == "variable_name":
                name = self._words.text_of(child.named_children[0])
                self._variables.by_name[name] = unknown(name)
            elif child.type == "command" and any(
                self._is_relevant(word) for word in self._words.text_of(child).split()[:4]
            ):
                self._handler.skipped(child.start_point[0] + 1, self._words.text_of(child), reason)
                reported_lines.add(child.start_point[0] + 1)
        # After a syntax error, the parser may treat the rest of the script as plain text.
        for number, line in enumerate(
            self._words.text_of(node).splitlines() if node.type == "ERROR" else (), node.start_point[0] + 1
        ):
            if number not in reported_lines and any(map(self._is_relevant, line.split()[:2])):
                self._handler.skipped(number, line.strip(), "the text before it cannot be parsed")
        return Status.UNKNOWN

    def _is_relevant(self, name: str) -> bool:
        """Return whether the handler wants the command ``name``, or it is a function that calls such a command."""
        body = self._functions.get(name)
        return name in self._handler.commands or (
            body is not None
            and any(
                re.search(rf"\b{re.escape(command)}\b", self._words.text_of(body)) for command in self._handler.commands
            )
        )

    # statements

    def _assign(self, node: Node) -> Status:
        name, *value = node.named_children
        appends = any(child.type == "+=" for child in node.children)
        assigned: str | list[str] | dict[str, str] = (
            self._array(value[0])
            if value and value[0].type == "array"
            else (" ".join(self._words.expand(value[0], splits=False)) if value else "")
        )
        if name.type == "subscript":
            key = " ".join(self._words.expand(name.named_children[-1], splits=False))
            previous = self._variables.by_name.setdefault(self._words.text_of(name.named_children[0]), {})
            if isinstance(previous, dict):
                previous[key] = str(assigned)
            elif isinstance(previous, list) and key.isdecimal():
                previous[int(key) : int(key) + 1] = [str(assigned)]
            return Status.SUCCESS
        if isinstance(assigned, str) and self._variables.is_argument(assigned):  # VIP=$1: messages should name VIP
            self._variables.arguments.add(self._words.text_of(name))
            assigned = unknown(self._words.text_of(name))
        previous = self._variables.by_name.get(self._words.text_of(name), [] if isinstance(assigned, list) else "")
        if appends:
            assigned = _appended(previous, assigned)
        self._variables.by_name[self._words.text_of(name)] = assigned
        return Status.SUCCESS

    def _array(self, node: Node) -> list[str] | dict[str, str]:
        words = [word for child in node.named_children for word in self._words.expand(child)]
        pairs = [re.fullmatch(r"\[(.*?)\]=(.*)", word, re.DOTALL) for word in words]
        return {pair[1].strip("\"'"): pair[2] for pair in pairs if pair} if words and all(pairs) else words

    def _declare(self, node: Node) -> Status:
        text = self._words.text_of(node)
        is_local = self._depth > 0 and text.split()[0] in ("local", "declare", "typeset")
        for child in node.named_children:
            name = self._words.text_of(child.named_children[0] if child.type == "variable_assignment" else child)
            if child.type not in ("variable_assignment", "variable_name"):
                key, sign, value = " ".join(self._words.expand(child, splits=False)).partition("=")
                if sign and is_known(key):
                    self._variables.by_name[key] = value
                continue
            if is_local:
                self._shadowed.setdefault(name, self._variables.by_name.get(name))
            if child.type == "variable_assignment":
                self._assign(child)
            elif is_local:
                self._variables.by_name[name] = {} if "-A" in text else ""
            else:
                self._variables.by_name.setdefault(name, {} if "-A" in text else "")
        return Status.SUCCESS

    def _unset(self, node: Node) -> Status:
        for child in node.named_children:
            self._variables.by_name[self._words.text_of(child)] = ""
        return Status.SUCCESS

    def _command(self, node: Node, text: Sequence[tuple[int, str]] = ()) -> Status:
        words: list[str] = []
        name = next((child for child in node.named_children if child.type == "command_name"), node)
        for child in node.named_children:
            if child.type == "variable_assignment":
                # An assignment applies only to this command, unless the parser attached it from an earlier line.
                if re.search(r"(?<!\\)\n", self._words.between(child, name)):
                    self._assign(child)
                continue
            if child.type == "herestring_redirect":
                text = self._heredoc_lines(child)
            elif not child.type.endswith("_redirect"):
                words += self._words.expand(child.named_children[0] if child.type == "command_name" else child)
        return self._call(words, text, node)

    def _call(self, words: list[str], text: Sequence[tuple[int, str]], node: Node) -> Status:
        """Run the command ``words``. Here and below, ``text`` is its standard input, as (line number, line) pairs."""
        while words and (words[0] in _PREFIX_COMMANDS or (words[0].startswith("-") and len(words) > 1)):
            words = words[2:] if words[0] in ("-u", "-g") else words[1:]
        name = words[0].rpartition("/")[2] if words else ""
        if name in self._handler.commands:
            words = [Word(name, line_of(words[0], node.start_point[0] + 1)), *words[1:]]
            # For a wrapper function that only passes on its arguments, report the caller's line.
            line = node.start_point[0] + 1
            if "$@" in self._words.text_of(node):
                line = next((word_line for word in words if (word_line := line_of(word, line)) != line), line)
            return self._handler.command(line, words, text)
        if name in self._functions:
            return self._function(name, words[1:], text)
        if name in ("exit", "return", "break", "continue"):
            raise Jump(name)
        if name == "xargs" and text:
            commands = xargs_commands(words, [line for _, line in text])
            return [Status.SUCCESS, *(self._call(command, (), node) for command in commands)][-1]
        if name not in _PRINT_COMMANDS and (nested := wrapped_commands(words, text, self._handler.commands)):
            return [self._call(command, stdin, node) for command, stdin in nested][-1]
        return self._builtin(name, words, text, node)

    def _builtin(self, name: str, words: list[str], text: Sequence[tuple[int, str]], node: Node) -> Status:
        """Run a shell builtin or a filter. Any other command has unknown output."""
        if name == "set" and "--" in words:
            self._variables.positional = words[words.index("--") + 1 :]
        elif name == "shift" and self._variables.positional is not None:
            del self._variables.positional[: int(words[1]) if words[1:] and words[1].isdecimal() else 1]
        elif name == "let":
            for word in words[1:-1]:
                self._variables.arithmetic(word)
            return evaluate_test(f"(({words[-1]}))", self._variables)
        elif name in ("read", "mapfile", "readarray"):
            return self._read(words, text, node)
        elif name in ("test", "["):
            return evaluate_test(self._words.text_of(node), self._variables)
        elif name == "printf" and words[1:2] == ["-v"]:
            self._variables.by_name["".join(words[2:3])] = command_output([name, *words[3:]]) or ""
        elif name in ("true", ":", "set", "shift", "trap", *_PRINT_COMMANDS):
            if self._output is not None and name in _PRINT_COMMANDS:
                terminator = "" if name == "printf" or words[1:2] == ["-n"] else "\n"
                self._output.append(Word((command_output(words) or "") + terminator, node.start_point[0] + 1))
            return Status.SUCCESS
        elif (
            self._output is not None
            and text
            and (output := apply_filter(words, "\n".join(line for _, line in text))) is not None
        ):
            lines = text if words == ["cat"] else [(node.start_point[0] + 1, line) for line in output.splitlines()]
            self._output += [Word(line + "\n", number) for number, line in lines]
            return Status.SUCCESS
        elif self._output is not None:
            self._output.append(unknown(name) + "\n")
        if name == "false":
            return Status.FAILURE
        return Status.UNKNOWN if name in _INSPECTING_COMMANDS else Status.ASSUMED_SUCCESS

    def _function(self, name: str, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        if self._depth >= _MAX_CALL_DEPTH:
            raise RecursionError
        outer_arguments, self._variables.positional, outer_input = self._variables.positional, words, self._input
        self._input, self._depth = list(text), self._depth + 1
        outer_shadowed, self._shadowed = self._shadowed, {}
        try:
            return self._execute(self._functions[name])
        except Jump as jump:
            if jump.keyword != "return":
                raise
            return Status.ASSUMED_SUCCESS
        finally:
            self._variables.positional, self._input, self._depth = outer_arguments, outer_input, self._depth - 1
            for variable, value in self._shadowed.items():
                if value is None:
                    self._variables.by_name.pop(variable, None)
                else:
                    self._variables.by_name[variable] = value
            self._shadowed = outer_shadowed

    def _define(self, node: Node) -> Status:
        self._functions[self._words.text_of(node.named_children[0])] = node.named_children[-1]
        return Status.SUCCESS

    def _read(self, words: list[str], text: Sequence[tuple[int, str]], node: Node) -> Status:
        """Run ``read`` on ``text`` or on the enclosing loop's input, or ``mapfile`` on all lines."""
        option_with_value = r"-\w*[pdtnu]" if words[0] == "read" else "-[dnusO]"
        names = [
            name
            for option, name in zip(words, words[1:], strict=False)
            if not name.startswith("-") and not re.fullmatch(option_with_value, option)
        ]
        lines = list(text) or self._input
        if words[0] != "read":
            self._variables.by_name.update(dict.fromkeys(names[-1:], [line for _, line in lines]))
            return Status.SUCCESS
        if not lines:
            return Status.FAILURE
        separators = next(
            (
                " ".join(self._words.expand(child.named_children[-1], splits=False))
                if len(child.named_children) > 1
                else ""
                for child in node.named_children
                if child.type == "variable_assignment" and self._words.text_of(child.named_children[0]) == "IFS"
            ),
            None,
        )
        if any(re.fullmatch(r"-\w*d", option) and not end for option, end in zip(words, words[1:], strict=False)):
            lines = [(lines[0][0], "\n".join(line for _, line in lines))]  # -d '' reads the whole input
        line = lines.pop(0)[1]
        if any(re.fullmatch(r"-\w*a\w*", word) for word in words):
            self._variables.by_name.update(dict.fromkeys(names, self._variables.split(line, separators=separators)))
            return Status.SUCCESS
        fields = self._variables.split(line, len(names) or 1, separators)
        for index, name in enumerate(names or ["REPLY"]):
            self._variables.by_name[name] = (
                "".join(fields[index : index + 1]).rstrip() if separators != "" else "".join(fields[index : index + 1])
            )
        return Status.SUCCESS

    def _substitute(self, command: str) -> str:
        """Return the output of a command substitution, or an unknown value.

        The output is known for printing commands, functions that print, cat with a here-document, and simple filters.
        """
        line = self._text[: self._text.find(command.encode())].count(b"\n")
        script = b"\n" * line + command.encode()
        self._budget.spend(len(script))
        root = _parser().parse(script).root_node
        body = root.named_children
        shell = _Interpreter(script, self._handler, self._budget)
        shell._variables.by_name, shell._variables.positional = self._variables.by_name, self._variables.positional
        call = (line, self._variables.expand(command))
        has_handled_command = any(re.match(rf"(?:\w+ )?{name}\s+\w", command) for name in self._handler.commands)
        if has_handled_command and call not in self._executed_substitutions:
            self._executed_substitutions.add(call)  # out=$(crm configure ...) may be expanded twice, but runs once
            shell.run_all(root)
        if len(body) > 1 and all(child.type == "variable_assignment" for child in body[:-1]):
            shell._variables.by_name = dict(self._variables.by_name)  # $(IFS=,; echo "${A[*]}")
            for child in body[:-1]:
                shell._assign(child)
            body = body[-1:]
        if len(body) != 1:
            return unknown(f"({command[:30]})")
        if body[0].type == "pipeline":
            first, *filters = body[0].named_children
            text: str | None = self._substitute(shell._words.text_of(first))
            for child in filters:
                text = apply_filter(shell._all_words(child), text) if text is not None and is_known(text) else None
            return unknown(f"({command[:30]})") if text is None else text
        if body[0].type in COMPOUND_STATEMENTS:
            output = shell._output_of_statement(body[0], self._functions)
            return output if is_known(output) else unknown(f"({command[:30]})")
        if (lines := shell._printed_lines(body[0])) is not None:
            return "\n".join(line for _, line in lines)
        words = shell._all_words(body[0]) if body[0].type == "command" else []
        herestring = next((child for child in body[0].named_children if child.type == "herestring_redirect"), None)
        if herestring is not None:  # cut -d: -f1 <<< "$x"
            output_text = apply_filter(words, "\n".join(line for _, line in shell._heredoc_lines(herestring)))
            return unknown(f"({command[:30]})") if output_text is None else output_text
        if words[:1] == ["expr"]:
            return self._variables.arithmetic(" ".join(words[1:]))
        if words and words[0] in self._functions:
            return self._output_of_function(words)
        if len(words) > 1 and " ".join(words[:-1]) in _LOOKUP_COMMANDS and is_known(words[-1]):
            return words[-1]  # the name is as good as the path
        return unknown(f"({command[:30]})")

    def _output_of_statement(self, node: Node, functions: dict[str, Node]) -> str:
        """Return the output of a command list or a conditional, such as ``[ $i = 1 ] && echo x``."""
        self._functions, self._output = functions, []
        status = self._execute(node)
        return unknown("run-time output") if status is Status.UNKNOWN else "".join(self._output).rstrip("\n")

    def _output_of_function(self, words: list[str]) -> str:
        """Return the output of a function of the script."""
        before, self._output = self._output, []
        try:
            self._function(words[0], words[1:], ())
            return "".join(self._output).rstrip("\n")
        finally:
            self._output = before


def show_unknown(text: str) -> str:
    """Replace the markers of unknown values in ``text`` with ``$name``."""
    return UNKNOWN.sub(r"$\1", text)

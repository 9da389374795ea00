"""A shell script read, not run: what its commands are told, in their order. Variables, arrays, functions, loops,
conditions and here-documents are followed as bash does, as far as it can be known without the machine; the rest is
said."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from fenceline.config.formats.cib.builder import Word, line_of
from fenceline.config.formats.limits import MIB, Allowance, cpu_limit
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX, blank_output
from fenceline.config.convert.shellcontrol import Left, Reader
from fenceline.config.convert.shellprints import filtered, handed_on, of_xargs, printed
from fenceline.config.convert.shellstreams import TELLS, Streams
from fenceline.config.convert.shellvalues import UNKNOWN, Status, Value, Values, holds, is_known, masked, unknown
from fenceline.config.convert.shellwords import Words
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError

if TYPE_CHECKING:
    from tree_sitter import Node, Parser

_MAX_STATEMENTS, _MAX_CHARACTERS, _MAX_CPU_S, _DEEPEST = 50_000, 32 * MIB, 10.0, 40
_REMEDY = "write out its commands, or leave it out"
_PRINTS = ("echo", "printf")
#: What only leads to another command.
_LEADS = ("sudo", "command", "exec", "time", "env", "nohup", "eval", "builtin")
#: What prints where a program is.
_FINDS = ("which", "command -v", "type -p", "type -P")
#: Commands that look at the machine: nobody knows what they find.
_LOOKS = ("grep", "egrep", "test", "systemctl", "which", "type", "id", "diff", "cmp", "pgrep", "rpm", "dpkg", "getent",
          "hostname", "ping", "lsblk", "blkid", "mountpoint", "ip", "crm_mon", "corosync-quorumtool", "drbdadm")


@functools.cache
def _parser() -> Parser:
    # only who reads a script needs it
    import tree_sitter
    import tree_sitter_bash
    return tree_sitter.Parser(tree_sitter.Language(tree_sitter_bash.language()))


#: What stands before a command that was copied from a terminal, or from the shell's history.
_PROMPT = re.compile(rf"^[ \t]*(?:{HISTORY_PREFIX}(?=(?:sudo )?(?:pcs|crm) )|"
                     r"\[[^\]\n]*\][#$][ \t]*|"
                     r"(?:\$|[\w.@~:/-]+[#$])[ \t]+(?=(?:sudo )?(?:pcs|crm) )|"
                     r"\[[\w.,*-]+\][ \t]+(?=\w))", re.MULTILINE)
#: What it shows before a line that goes on.
_GOES_ON = re.compile(r"(?<=\\\n)> ?(?=[\w-])")

#: A comment within a command of several lines.
_INNER_COMMENT = re.compile(r"(?<=\s)`#[^`\n]*`")
#: ``$[i + 1]``, as sums were written once.
_OLD_SUM = re.compile(r"\$\[([\w$ +*/%-]+)\]")
#: ``${MAP:+$MAP;}``: what tree-sitter's grammar ends the expansion at, and bash does not.
_OTHERWISE = re.compile(r"\$\{\w+(?:\[[^\]]*\])?:?[-+=][^{}`()]*[;|&<>][^{}`()]*\}")


def read_shell(source: Source, reader: Reader) -> None:
    """Gives all commands of ``source`` that matter to ``reader``.

    Raises:
        FencelineError: a quotation mark or a block is not closed; with the line.
        InputLimitError: its loops, functions, variables or patterns take too much work to follow.
    """
    text = blank_output(source.text.replace("\r", ""))
    text = _OTHERWISE.sub(lambda match: masked(match[0]), text)
    text = _INNER_COMMENT.sub("", _OLD_SUM.sub(r"$((\1))", text))
    text = _PROMPT.sub("", _GOES_ON.sub("", text)).encode(errors="replace")
    root = _parser().parse(text).root_node
    rest = [root] if root.has_error else []
    for one in rest:  # grows as it goes
        rest += one.children
        said = text[one.start_byte:one.end_byte][:1]
        if one.is_missing or (one.type == "ERROR" and said in (b"'", b'"')):
            if one.is_missing and one.type == ";":
                raise FencelineError(f"{source.at(one.start_point[0] + 1)}: bash refuses this line: brackets, and what "
                                     "else it reads itself, need quotation marks: '( a b )'")
            what = "a quotation mark is not closed"
            if one.is_missing and one.type != '"':
                what = f"there is no `{one.type}`"
            where = one.parent if one.is_missing and one.parent else one
            raise FencelineError(f"{source.at(where.start_point[0] + 1)}: {what}: the script is not whole")
    with cpu_limit(_MAX_CPU_S, f"{source.name}: following the script takes more than {_MAX_CPU_S:g} s: {_REMEDY}"):
        _Shell(text, reader, _Effort(source)).run_all(root)


class _Effort:
    """What a script, with all of its subshells, may still take."""

    def __init__(self, source: Source) -> None:
        self._source, self._line = source, 1
        self._statements = Allowance(_MAX_STATEMENTS, f"the script runs more than {_MAX_STATEMENTS:,} statements: "
                                                      f"{_REMEDY}")
        self._characters = Allowance(_MAX_CHARACTERS, f"the script expands to more than {_MAX_CHARACTERS // MIB} MiB: "
                                                      f"{_REMEDY}")

    def begin(self, statement: Node) -> None:
        """Count ``statement``."""
        self._line = statement.start_point[0] + 1
        self._statements.spend(1, self._source.at(self._line))

    def spend(self, characters: int) -> None:
        """Count ``characters`` that the current statement made."""
        self._characters.spend(characters, self._source.at(self._line))


class _Shell(Streams):
    def __init__(self, text: bytes, reader: Reader, effort: _Effort) -> None:
        self._text, self._reader, self._effort = text, reader, effort
        self._asked: set[tuple[int, str]] = set()
        self._values = Values(self._substitute, effort.spend)
        self._words = Words(text, self._values, self._substitute)
        self._functions: dict[str, Node] = {}
        self._depth = 0
        self._input: list[tuple[int, str]] = []
        #: What a function prints whose output is a value.
        self._output: list[str] | None = None
        #: {variable: what it was outside of the function that has its own}
        self._outside: dict[str, Value | None] = {}
        self._run: dict[str, Callable[[Node], Status]] = {
            "variable_assignment": self._assign, "declaration_command": self._declare, "command": self._command,
            "redirected_statement": self._redirected, "pipeline": self._pipeline, "list": self._list,
            "negated_command": lambda node: ~self._any(node.named_children[0]), "if_statement": self._if,
            "while_statement": self._while, "for_statement": self._for, "case_statement": self._case,
            "function_definition": self._define, "compound_statement": self._block,
            "test_command": lambda node: holds(self._words.said(node), self._values),
            "do_group": self._block, "subshell": self._block, "variable_assignments": self._block,
            "else_clause": self._block, "comment": lambda node: Status.YES, "c_style_for_statement": self._count_up,
            "unset_command": self._unset, "ERROR": self._unread}

    def run_all(self, root: Node) -> None:
        """The whole script."""
        for index, one in enumerate(root.named_children):
            try:
                self._any(one)
            except Left as left:
                if left.how == "exit":
                    for other in root.named_children[index + 1:]:
                        self._unread(other, "the script has ended before it")
                    return
            except RecursionError:
                self._unread(one, "it calls itself")

    def _any(self, node: Node) -> Status:
        self._effort.begin(node)
        return self._run.get(node.type, self._unread)(node)

    def _block(self, node: Node) -> Status:
        if self._words.said(node).startswith("(("):
            return holds(self._words.said(node), self._values)
        status = Status.YES
        for one in node.named_children:
            status = self._any(one)
        return status

    def _unread(self, node: Node, why: str = "it depends on what only the machine knows") -> Status:
        """Says which commands in ``node`` are not read; what it would assign is not known from here on."""
        rest, said = [node], set()
        if self._output is not None:
            self._output.append(unknown("what only the machine knows"))
        while rest:
            one = rest.pop()
            rest += reversed(one.named_children)
            if one.type == "variable_assignment" and one.named_children[0].type == "variable_name":
                name = self._words.said(one.named_children[0])
                self._values.told[name] = unknown(name)
            elif one.type == "command" and any(self._matters(word) for word in self._words.said(one).split()[:4]):
                self._reader.unread(one.start_point[0] + 1, self._words.said(one), why)
                said.add(one.start_point[0] + 1)
        # of what the grammar does not know the rest of the script may be taken for text
        for number, line in enumerate(self._words.said(node).splitlines() if node.type == "ERROR" else (),
                                      node.start_point[0] + 1):
            if number not in said and any(map(self._matters, line.split()[:2])):
                self._reader.unread(number, line.strip(), "what stands before it can't be read")
        return Status.OPEN

    def _matters(self, name: str) -> bool:
        """Whether the command ``name`` is one that is read, or a function that calls one."""
        body = self._functions.get(name)
        return name in self._reader.commands or (body is not None and any(
            re.search(rf"\b{re.escape(one)}\b", self._words.said(body)) for one in self._reader.commands))

    # statements

    def _assign(self, node: Node) -> Status:
        name, *value = node.named_children
        adds = any(one.type == "+=" for one in node.children)
        told = self._array(value[0]) if value and value[0].type == "array" else (
            " ".join(self._words.of(value[0], splits=False)) if value else "")
        if name.type == "subscript":
            key = " ".join(self._words.of(name.named_children[-1], splits=False))
            before = self._values.told.setdefault(self._words.said(name.named_children[0]), {})
            if isinstance(before, dict):
                before[key] = str(told)
            elif isinstance(before, list) and key.isdigit():
                before[int(key):int(key) + 1] = [str(told)]
            return Status.YES
        if isinstance(told, str) and self._values.is_argument(told):  # VIP=$1: messages speak of VIP
            self._values.arguments.add(self._words.said(name))
            told = unknown(self._words.said(name))
        before = self._values.told.get(self._words.said(name), [] if isinstance(told, list) else "")
        if adds and type(before) is type(told):
            told = {**before, **told} if isinstance(told, dict) else before + told
        self._values.told[self._words.said(name)] = told
        return Status.YES

    def _array(self, node: Node) -> list[str] | dict[str, str]:
        words = [word for one in node.named_children for word in self._words.of(one)]
        pairs = [re.fullmatch(r"\[(.*?)\]=(.*)", word, re.DOTALL) for word in words]
        return {pair[1].strip("\"'"): pair[2] for pair in pairs} if words and all(pairs) else words

    def _declare(self, node: Node) -> Status:
        said = self._words.said(node)
        is_own = self._depth > 0 and said.split()[0] in ("local", "declare", "typeset")
        for one in node.named_children:
            name = self._words.said(one.named_children[0] if one.type == "variable_assignment" else one)
            if one.type not in ("variable_assignment", "variable_name"):
                key, sign, value = " ".join(self._words.of(one, splits=False)).partition("=")
                if sign and is_known(key):
                    self._values.told[key] = value
                continue
            if is_own:
                self._outside.setdefault(name, self._values.told.get(name))
            if one.type == "variable_assignment":
                self._assign(one)
            elif is_own:
                self._values.told[name] = {} if "-A" in said else ""
            else:
                self._values.told.setdefault(name, {} if "-A" in said else "")
        return Status.YES

    def _unset(self, node: Node) -> Status:
        for one in node.named_children:
            self._values.told[self._words.said(one)] = ""
        return Status.YES

    def _command(self, node: Node, text: Sequence[tuple[int, str]] = ()) -> Status:
        words: list[str] = []
        name = next((one for one in node.named_children if one.type == "command_name"), node)
        for one in node.named_children:
            if one.type == "variable_assignment":
                # for this command alone, but for those of a line before, which the parser takes along
                if re.search(r"(?<!\\)\n", self._words.between(one, name)):
                    self._assign(one)
                continue
            if one.type == "herestring_redirect":
                text = self._document(one)
            elif not one.type.endswith("_redirect"):
                words += self._words.of(one.named_children[0] if one.type == "command_name" else one)
        return self._called(words, text, node)

    def _called(self, words: list[str], text: Sequence[tuple[int, str]], node: Node) -> Status:
        while words and (words[0] in _LEADS or (words[0].startswith("-") and len(words) > 1)):
            words = words[2:] if words[0] in ("-u", "-g") else words[1:]
        name = words[0].rpartition("/")[2] if words else ""
        if name in self._reader.commands:
            words = [Word(name, line_of(words[0], node.start_point[0] + 1)), *words[1:]]
            # of a function that only hands its arguments on, the line of who calls it
            line = node.start_point[0] + 1
            if "$@" in self._words.said(node):
                line = next((own for word in words if (own := line_of(word, line)) != line), line)
            return self._reader.command(line, words, text)
        if name in self._functions:
            return self._function(name, words[1:], text)
        if name in ("exit", "return", "break", "continue"):
            raise Left(name)
        if name == "xargs" and text:
            every = of_xargs(words, [line for _, line in text])
            return [Status.YES, *(self._called(one, (), node) for one in every)][-1]
        if name not in _PRINTS and (told := handed_on(words, text, self._reader.commands)):
            return [self._called(one, reads, node) for one, reads in told][-1]
        if name == "set" and "--" in words:
            self._values.words = words[words.index("--") + 1:]
        elif name == "shift" and self._values.words is not None:
            del self._values.words[:int(words[1]) if words[1:] and words[1].isdigit() else 1]
        elif name == "let":
            for word in words[1:-1]:
                self._values.number(word)
            return holds(f"(({words[-1]}))", self._values)
        elif name in ("read", "mapfile", "readarray"):
            return self._read(words, text, node)
        elif name in ("test", "["):
            return holds(self._words.said(node), self._values)
        elif name == "printf" and words[1:2] == ["-v"]:
            self._values.told["".join(words[2:3])] = printed([name, *words[3:]]) or ""
        elif name in ("true", ":", "set", "shift", "trap", *_PRINTS):
            if self._output is not None and name in _PRINTS:
                ends = "" if name == "printf" or words[1:2] == ["-n"] else "\n"
                self._output.append(Word((printed(words) or "") + ends, node.start_point[0] + 1))
            return Status.YES
        elif self._output is not None and text and (made := filtered(
                words, "\n".join(line for _, line in text))) is not None:
            lines = text if words == ["cat"] else [(node.start_point[0] + 1, line) for line in made.splitlines()]
            self._output += [Word(line + "\n", number) for number, line in lines]
            return Status.YES
        elif self._output is not None:
            self._output.append(unknown(name) + "\n")
        return Status.NO if name == "false" else Status.OPEN if name in _LOOKS else Status.GUESS

    def _function(self, name: str, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        if self._depth >= _DEEPEST:
            raise RecursionError
        outer, self._values.words, before = self._values.words, words, self._input
        self._input, self._depth = list(text), self._depth + 1
        outside, self._outside = self._outside, {}
        try:
            return self._any(self._functions[name])
        except Left as left:
            if left.how != "return":
                raise
            return Status.GUESS
        finally:
            self._values.words, self._input, self._depth = outer, before, self._depth - 1
            for own, value in self._outside.items():
                if value is None:
                    self._values.told.pop(own, None)
                else:
                    self._values.told[own] = value
            self._outside = outside

    def _define(self, node: Node) -> Status:
        self._functions[self._words.said(node.named_children[0])] = node.named_children[-1]
        return Status.YES

    def _read(self, words: list[str], text: Sequence[tuple[int, str]], node: Node) -> Status:
        """``read`` of its own ``text``, or of what a loop around it reads; ``mapfile`` of all lines."""
        takes = r"-\w*[pdtnu]" if words[0] == "read" else "-[dnusO]"
        names = [name for option, name in zip(words, words[1:], strict=False)
                 if not name.startswith("-") and not re.fullmatch(takes, option)]
        lines = list(text) or self._input
        if words[0] != "read":
            self._values.told.update(dict.fromkeys(names[-1:], [line for _, line in lines]))
            return Status.YES
        if not lines:
            return Status.NO
        by = next((" ".join(self._words.of(one.named_children[-1], splits=False)) if len(one.named_children) > 1 else ""
                   for one in node.named_children if one.type == "variable_assignment"
                   and self._words.said(one.named_children[0]) == "IFS"), None)
        if any(re.fullmatch(r"-\w*d", option) and not end for option, end in zip(words, words[1:], strict=False)):
            lines = [(lines[0][0], "\n".join(line for _, line in lines))]  # -d '': all that there is
        line = lines.pop(0)[1]
        if any(re.fullmatch(r"-\w*a\w*", word) for word in words):
            self._values.told.update(dict.fromkeys(names, self._values.split(line, by=by)))
            return Status.YES
        told = self._values.split(line, len(names) or 1, by)
        for index, name in enumerate(names or ["REPLY"]):
            self._values.told[name] = "".join(told[index:index + 1]).rstrip() if by != "" else "".join(
                told[index:index + 1])
        return Status.YES

    def _substitute(self, command: str) -> str:
        """What a command prints, where that is known: what only prints, a function that does, cat with a here-document,
        and what filters make of it."""
        line = self._text[:self._text.find(command.encode())].count(b"\n")
        whole = b"\n" * line + command.encode()
        self._effort.spend(len(whole))
        root = _parser().parse(whole).root_node
        body = root.named_children
        shell = _Shell(whole, self._reader, self._effort)
        shell._values.told, shell._values.words = self._values.told, self._values.words
        asked = (line, self._values.fill(command))
        tells = any(re.match(rf"(?:\w+ )?{name}\s+\w", command) for name in self._reader.commands)
        if tells and asked not in self._asked:
            self._asked.add(asked)  # out=$(crm configure ...): looked at twice it is done once
            shell.run_all(root)
        if len(body) > 1 and all(one.type == "variable_assignment" for one in body[:-1]):
            shell._values.told = dict(self._values.told)  # $(IFS=,; echo "${A[*]}")
            for one in body[:-1]:
                shell._assign(one)
            body = body[-1:]
        if len(body) != 1:
            return unknown(f"({command[:30]})")
        if body[0].type == "pipeline":
            first, *filters = body[0].named_children
            text: str | None = self._substitute(shell._words.said(first))
            for one in filters:
                text = filtered(shell._all_words(one), text) if text is not None and is_known(text) else None
            return unknown(f"({command[:30]})") if text is None else text
        if body[0].type in TELLS:
            told = shell._told_by(body[0], self._functions)
            return told if is_known(told) else unknown(f"({command[:30]})")
        if (lines := shell._printed(body[0])) is not None:
            return "\n".join(line for _, line in lines)
        words = shell._all_words(body[0]) if body[0].type == "command" else []
        given = next((one for one in body[0].named_children if one.type == "herestring_redirect"), None)
        if given is not None:  # cut -d: -f1 <<< "$x"
            made = filtered(words, "\n".join(line for _, line in shell._document(given)))
            return unknown(f"({command[:30]})") if made is None else made
        if words[:1] == ["expr"]:
            return self._values.number(" ".join(words[1:]))
        if words and words[0] in self._functions:
            return self._output_of(words)
        if len(words) > 1 and " ".join(words[:-1]) in _FINDS and is_known(words[-1]):
            return words[-1]  # it is found by its name as well
        return unknown(f"({command[:30]})")

    def _told_by(self, node: Node, functions: dict[str, Node]) -> str:
        """What a list of commands prints, or a condition: ``[ $i = 1 ] && echo x``."""
        self._functions, self._output = functions, []
        status = self._any(node)
        return unknown("what only the machine knows") if status is Status.OPEN else "".join(self._output).rstrip("\n")

    def _output_of(self, words: list[str]) -> str:
        """What a function of the script prints."""
        before, self._output = self._output, []
        try:
            self._function(words[0], words[1:], ())
            return "".join(self._output).rstrip("\n")
        finally:
            self._output = before


def without_unknown(text: str) -> str:
    """``text`` as a person writes it."""
    return UNKNOWN.sub(r"$\1", text)

"""The variables of a shell script, and what their expansions come to: see bash(1), Parameter Expansion."""

from __future__ import annotations

import ast
import operator
import re
from collections.abc import Callable
from enum import Enum

from fenceline.config.convert.shellpatterns import expression, pattern, plain, words_of

#: What stands around the name of what nobody knows.
_BEGIN, _END = "\ue000", "\ue001"
_MASKED = 0xE100
UNKNOWN = re.compile(f"{_BEGIN}([^{_END}]*){_END}")
_IN_TEXT = re.compile(r"\\([$\"\\`])|\$\{((?:[^{}]|\{[^{}]*\})*)\}|\$\(\((.*?)\)\)|\$(\([^()]*\))|"
                      r"\$([A-Za-z_]\w*|[0-9@*#?!$])")
_PARAMETER = re.compile(r"([!#]?)([A-Za-z_]\w*|[0-9]+|[@*#?!$])(?:\[([^\]]*)\])?(.*)", re.DOTALL)
_NUMBERS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.FloorDiv: operator.floordiv,
            ast.Div: operator.floordiv, ast.Mod: operator.mod, ast.Lt: operator.lt, ast.LtE: operator.le,
            ast.Gt: operator.gt, ast.GtE: operator.ge, ast.Eq: operator.eq, ast.NotEq: operator.ne}
_CHANGES = re.compile(r"\s*(?:(\+\+|--)\s*)?([A-Za-z_]\w*)\s*(?:(\+\+|--)|([-+*/%]?)=(?!=)\s*(.+?))?\s*", re.DOTALL)
_STEP = re.compile(r"\b[A-Za-z_]\w*(?:\+\+|--)|(?:\+\+|--)[A-Za-z_]\w*")
_CHOICE = re.compile(r"([^?]+)\?([^:?]+):([^:?]+)")
Value = str | list[str] | dict[str, str]


def unknown(name: str) -> str:
    """What stands in the place of the value of ``name``, which nobody knows."""
    return f"{_BEGIN}{name}{_END}"


def masked(text: str) -> str:
    """``text`` with other characters in the place of ``;|&<>``; ``Values`` gives them back."""
    return re.sub(r"[;|&<>]", lambda match: chr(_MASKED + ord(match[0])), text)


def _unmasked(text: str) -> str:
    return re.sub(f"[{chr(_MASKED)}-{chr(_MASKED + 127)}]", lambda match: chr(ord(match[0]) - _MASKED), text)


def is_known(text: str) -> bool:
    """Whether all of ``text`` is known."""
    return _BEGIN not in text


class Status(Enum):
    """How a command ended: well, or not; well as one may guess; or as nobody can know."""

    YES, NO, GUESS, OPEN = range(4)

    def __invert__(self) -> Status:
        return {Status.YES: Status.NO, Status.NO: Status.YES, Status.GUESS: Status.NO}.get(self, self)


class Values:
    """``told`` are the variables, ``words`` the arguments: None where nobody knows them."""

    def __init__(self, substitute: Callable[[str], str], spend: Callable[[int], None]) -> None:
        """``substitute`` says what a command within ``$()`` prints. ``spend`` is called with the number of characters
        that an expansion makes, and raises when the script has made too many."""
        self.spend = spend
        self.told: dict[str, Value] = {}
        self.words: list[str] | None = None
        #: Variables that are the script's arguments, by a name.
        self.arguments: set[str] = set()
        self._substitute = substitute

    def is_argument(self, text: str) -> bool:
        """Whether ``text`` is one of the script's own arguments, which nobody knows."""
        match = UNKNOWN.fullmatch(text)
        return match is not None and (match[1] in self.arguments or re.fullmatch(r"[1-9]", match[1]) is not None)

    def fill(self, text: str) -> str:
        """``text`` as a here-document, or a string in double quotes, has it."""
        def one(match: re.Match[str]) -> str:
            escaped, braces, sum_, command, plain = match.groups()
            if escaped:
                return escaped
            if sum_ is not None:
                return self.number(sum_)
            if command is not None:
                return self._substitute(command[1:-1])
            name = braces if braces is not None else plain
            by = self.told.get("IFS", " ") if name == "*" or name.endswith("[*]") else " "
            return (by[:1] if isinstance(by, str) else " ").join(self.all(name))
        return _IN_TEXT.sub(one, text)

    def all(self, expression: str) -> list[str]:
        """What ``${expression}`` comes to: several words for an array, or all arguments."""
        match = _PARAMETER.fullmatch(expression)
        if match is None:
            return [unknown(expression[:30])]
        mark, name, index, rest = match.groups()
        found = self._value(name, index)
        self.spend(sum(map(len, found)) + len(found))
        if (index in ("@", "*") or name in "@*") and (part := re.fullmatch(r":\s*(-?\d+)(?::(\d+))?", rest)):
            # the first argument is 1
            first = int(part[1]) if part[1].startswith("-") else max(0, int(part[1]) - (name in "@*"))
            return found[first:first + int(part[2]) if part[2] else None]
        if mark == "!" and index in ("@", "*"):
            told = self.told.get(name)
            found = [unknown(name)] if told is None else list(told) if isinstance(told, dict) else [
                str(number) for number in range(len(told))]
        elif mark == "!":
            found = self.all(found[0]) if found and is_known(found[0]) and found[0] else [unknown(name)]
        elif mark == "#":
            return [str(len(found) if index in ("@", "*") or name in "@*" else len(found[0]))] if all(
                map(is_known, found)) else [unknown(name)]
        return self._changed(name, found, rest) if rest else found

    def _value(self, name: str, index: str | None) -> list[str]:
        if name in ("@", "*") or name.isdigit() or name == "#":
            if name == "0":
                return ["script"]
            if self.words is None:
                return [unknown(name)]
            if name == "#":
                return [str(len(self.words))]
            return list(self.words) if name in "@*" else self.words[int(name) - 1:int(name)] or [""]
        told = self.told.get(name)
        if told is None:
            return [unknown(name)]
        if isinstance(told, str):
            return [told]
        if index in ("@", "*"):
            return list(told.values()) if isinstance(told, dict) else list(told)
        key = self.fill(index or "0").strip("\"'")
        if isinstance(told, dict):
            return [told.get(key, "" if is_known(key) else unknown(name))]
        number = self.number(key)
        if not re.fullmatch(r"-?\d+", number):
            return [unknown(name)]
        return told[int(number):][:1] or [""] if -len(told) <= int(number) else [""]

    def split(self, text: str, most: int = 0, by: Value | None = None) -> list[str]:
        """The words of ``text``, ``most`` at most, where 0 is any number: as IFS parts them, which is ``by``."""
        by = self.told.get("IFS") if by is None else by
        if by == "":
            return [text]
        if not isinstance(by, str) or not is_known(by) or by.isspace():
            if not most and not is_known(text):  # what nobody knows is one word, whatever it is called
                return re.findall(rf"(?:{_BEGIN}[^{_END}]*{_END}|\S)+", text)
            return text.split(None, most - 1 if most else -1)
        return [text] if most == 1 else re.split(f"[{re.escape(by)}]", text, maxsplit=max(0, most - 1))

    def _changed(self, name: str, found: list[str], how: str) -> list[str]:
        """``found`` as what follows the name changes it."""
        if match := re.match(r"(:?)([-=+?])(.*)", how, re.DOTALL):
            empty, sign, other = match[1], match[2], _unmasked(match[3])
            there = name in self.told or bool(re.fullmatch(r"\d+", name) and self.words is not None
                                              and int(name) <= len(self.words))
            there = there and not (empty and found == [""])
            if sign == "+":
                return [self.fill(other).strip("\"'")] if there else [""]
            if not there and sign != "?":
                found = [self.fill(other).strip("\"'")]
                if sign == "=":
                    self.told[name] = found[0]
            return found
        return [self._cut(one, how) if is_known(one) else one for one in found]

    def _cut(self, text: str, how: str) -> str:
        if match := re.match(r"(%%?|##?)(.*)", how, re.DOTALL):
            shape = self._compiled(match[2])
            sizes = range(len(text) + 1)
            for size in reversed(sizes) if len(match[1]) == 2 else sizes:
                end, rest = (text[len(text) - size:], text[:len(text) - size]) if match[1][0] == "%" else (
                    text[:size], text[size:])
                if shape.fullmatch(end):
                    return rest
            return text
        if match := re.match(r"/([/#%]?)((?:\\.|[^/\\])*)/?(.*)", how, re.DOTALL):
            where, other = match[1], plain(match[3], self.fill)
            if not match[2] and where not in ("#", "%"):
                return text
            shape = self._compiled(match[2], "^" if where == "#" else "", "$" if where == "%" else "")
            self.spend(len(other) * (len(shape.findall(text)) if where == "/" else 1))
            return shape.sub(lambda _: other, text, 0 if where == "/" else 1)
        if match := re.match(r":\s*(-?\d+)(?::\s*(-?\d+))?$", how):
            return text[int(match[1]):][:int(match[2]) if match[2] else None]
        if how in ("^", ","):
            return (text[:1].upper() if how == "^" else text[:1].lower()) + text[1:]
        return text.upper() if how == "^^" else text.lower() if how == ",," else text

    def _compiled(self, text: str, before: str = "", after: str = "") -> re.Pattern[str]:
        return re.compile(f"{before}{pattern(text, self.fill)}{after}", re.DOTALL)

    def number(self, text: str) -> str:
        """What the sum ``text`` comes to; what it assigns (``i++``, ``i += 2``) is so from here on."""
        *before, last = text.split(",")
        for one in before:
            self.number(one)
        if (match := _CHANGES.fullmatch(last)) and (match[1] or match[3] or match[5]):
            first, name, after, sign, value = match.groups()
            was = self.all(name)[0]
            if name not in self.told or not was:
                was = "0"
            step = first or after
            made = self.number(f"({was}) {step[0]} 1" if step else f"({was}) {sign} ({value})" if sign else value)
            self.told[name] = made
            return was if after else made
        if match := _CHOICE.fullmatch(last):
            chosen = self.number(match[1])
            return self.number(match[2 if chosen != "0" else 3]) if is_known(chosen) else chosen
        last = _STEP.sub(lambda match: self.number(match[0]), last)
        text = re.sub(r"(?<![\w$])([A-Za-z_]\w*)", lambda match: self.all(match[1])[0] or "0", self.fill(last))
        for sign, word in (("&&", " and "), ("||", " or ")):
            text = text.replace(sign, word)
        text = re.sub(r"!(?!=)", " not ", text)
        try:
            return str(int(_sum(ast.parse(text.strip() or "0", mode="eval").body)))
        except (SyntaxError, ValueError, ArithmeticError, KeyError, RecursionError):
            return unknown("a sum")


def _sum(node: ast.expr) -> int:
    """Raises:
        ValueError, KeyError: it is no sum of numbers.
    """
    if isinstance(node, ast.Constant) and isinstance(node.value, int):
        return node.value
    if isinstance(node, ast.BinOp):
        return _NUMBERS[type(node.op)](_sum(node.left), _sum(node.right))
    if isinstance(node, ast.Compare) and len(node.ops) == 1:
        return int(_NUMBERS[type(node.ops[0])](_sum(node.left), _sum(node.comparators[0])))
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub):
        return -_sum(node.operand)
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
        return int(not _sum(node.operand))
    if isinstance(node, ast.BoolOp):
        return int((all if isinstance(node.op, ast.And) else any)(list(map(_sum, node.values))))
    raise ValueError("no sum")


_SIGNS = {"-eq": "==", "-ne": "!=", "-lt": "<", "-le": "<=", "-gt": ">", "-ge": ">="}


def holds(text: str, values: Values) -> Status:
    """How ``[ a = b ]``, ``[[ ]]`` or ``(( ))`` ends; what is about files, or not known, is open."""
    inner = re.sub(r"^(\[\[?|test\b)\s*|\s*\]\]?$", "", text)
    if inner.startswith("(("):
        return _truth(values.number(inner[2:-2]))
    for sign, decides in (("||", Status.YES), ("-o", Status.YES), ("&&", Status.NO), ("-a", Status.NO)):
        if f" {sign} " in inner:
            told = [_holds(part, values, text.startswith("[[")) for part in inner.split(f" {sign} ")]
            return decides if decides in told else Status.OPEN if Status.OPEN in told else ~decides
    return _holds(inner, values, text.startswith("[["))


def _holds(text: str, values: Values, has_patterns: bool) -> Status:
    if text.startswith("! "):
        return ~_holds(text[2:].strip(), values, has_patterns)
    said = words_of(text)
    words = [plain(word, values.fill) for word in said]
    if not all(map(is_known, words)):
        return Status.OPEN
    if len(words) == 1:
        return Status.YES if words[0] else Status.NO
    if len(words) == 2 and words[0] in ("-n", "-z"):
        return Status.YES if bool(words[1]) == (words[0] == "-n") else Status.NO
    if len(words) != 3:
        return Status.OPEN
    one, sign, other = words
    if sign in ("=", "==", "!="):
        same = re.fullmatch(pattern(said[2], values.fill), one, re.DOTALL) is not None if has_patterns else one == other
        return Status.YES if same == (sign != "!=") else Status.NO
    if sign == "=~":
        return _found(one, expression(said[2], values.fill), values)
    return _truth(values.number(f"{one} {_SIGNS[sign]} {other}")) if sign in _SIGNS else Status.OPEN


def _found(text: str, shape: str, values: Values) -> Status:
    try:
        match = re.search(shape, text)
    except re.error:
        return Status.OPEN
    values.told["BASH_REMATCH"] = [match[0], *(one or "" for one in match.groups())] if match else []
    return Status.YES if match else Status.NO


def _truth(number: str) -> Status:
    return Status.OPEN if not is_known(number) else Status.NO if number == "0" else Status.YES

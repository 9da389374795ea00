"""Shell variables, arithmetic and tests; see bash(1), "Parameter Expansion".

The script is interpreted without running any program, so some values are *unknown*, such as its arguments or a variable
that it never sets. A marker stands for such a value in the expanded text.
"""

from __future__ import annotations

import ast
import operator
import re
from collections.abc import Callable
from enum import Enum

from fenceline.config.formats.shell.patterns import glob_to_regex, match_operand_to_regex, split_condition, unquote

#: Private-use characters that enclose the name of an unknown value.
_BEGIN, _END = "\ue000", "\ue001"
#: ``mask_operators`` moves a character to this private-use code point plus its own.
_MASKED = 0xE100
UNKNOWN = re.compile(f"{_BEGIN}([^{_END}]*){_END}")
#: An escaped character, ${...}, $((...)), $(...) or $name.
_EXPANSION = re.compile(
    r"\\([$\"\\`])|\$\{((?:[^{}]|\{[^{}]*\})*)\}|\$\(\((.*?)\)\)|\$(\([^()]*\))|"
    r"\$([A-Za-z_]\w*|[0-9@*#?!$])"
)
#: The inside of ${...}: a leading ! or #, the name, an [index], and a modifier such as :-default.
_PARAMETER = re.compile(r"([!#]?)([A-Za-z_]\w*|[0-9]+|[@*#?!$])(?:\[([^\]]*)\])?(.*)", re.DOTALL)
_OPERATORS = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.FloorDiv: operator.floordiv,
    ast.Div: operator.floordiv,
    ast.Mod: operator.mod,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
}
#: ++i, i++ or i += 2. The groups are the prefix, the name, the suffix, the operator before = and the value.
_ASSIGNMENT = re.compile(r"\s*(?:(\+\+|--)\s*)?([A-Za-z_]\w*)\s*(?:(\+\+|--)|([-+*/%]?)=(?!=)\s*(.+?))?\s*", re.DOTALL)
_INCREMENT = re.compile(r"\b[A-Za-z_]\w*(?:\+\+|--)|(?:\+\+|--)[A-Za-z_]\w*")
_TERNARY = re.compile(r"([^?]+)\?([^:?]+):([^:?]+)")
Value = str | list[str] | dict[str, str]


def unknown(name: str) -> str:
    """Return the marker for the unknown value of ``name``."""
    return f"{_BEGIN}{name}{_END}"


def mask_operators(text: str) -> str:
    """Hide the characters ``;|&<>`` from the parser. ``Variables`` restores them."""
    return re.sub(r"[;|&<>]", lambda match: chr(_MASKED + ord(match[0])), text)


def _unmask_operators(text: str) -> str:
    return re.sub(f"[{chr(_MASKED)}-{chr(_MASKED + 127)}]", lambda match: chr(ord(match[0]) - _MASKED), text)


def is_known(text: str) -> bool:
    """Return whether ``text`` contains no unknown value."""
    return _BEGIN not in text


class Status(Enum):
    """A command's exit status. ``ASSUMED_SUCCESS`` is for one that was not evaluated but normally succeeds."""

    SUCCESS, FAILURE, ASSUMED_SUCCESS, UNKNOWN = range(4)

    def __invert__(self) -> Status:
        return {
            Status.SUCCESS: Status.FAILURE,
            Status.FAILURE: Status.SUCCESS,
            Status.ASSUMED_SUCCESS: Status.FAILURE,
        }.get(self, self)


class Variables:
    """The variables of a script (``by_name``) and its ``positional`` parameters, which are None if unknown."""

    def __init__(self, substitute: Callable[[str], str], spend: Callable[[int], None]) -> None:
        """Create an empty set of variables.

        Args:
            substitute: Returns the output of a command inside ``$()``.
            spend: Called with the number of characters that an expansion produces. Raises if there are too many.
        """
        self.spend = spend
        self.by_name: dict[str, Value] = {}
        self.positional: list[str] | None = None
        #: The variables that were assigned one of the script's arguments.
        self.arguments: set[str] = set()
        self._substitute = substitute

    def is_argument(self, text: str) -> bool:
        """Return whether ``text`` is one of the script's arguments, which are unknown."""
        match = UNKNOWN.fullmatch(text)
        return match is not None and (match[1] in self.arguments or re.fullmatch(r"[1-9]", match[1]) is not None)

    def expand(self, text: str) -> str:
        """Expand ``text`` as in a here-document or a double-quoted string."""

        def expand_match(match: re.Match[str]) -> str:
            escaped, braces, arithmetic, command, bare_name = match.groups()
            if escaped:
                return escaped
            if arithmetic is not None:
                return self.arithmetic(arithmetic)
            if command is not None:
                return self._substitute(command[1:-1])
            name = braces if braces is not None else bare_name
            separator = self.by_name.get("IFS", " ") if name == "*" or name.endswith("[*]") else " "
            return (separator[:1] if isinstance(separator, str) else " ").join(self.expand_parameter(name))

        return _EXPANSION.sub(expand_match, text)

    def expand_parameter(self, expression: str) -> list[str]:
        """Expand ``${expression}``. An array or ``$@`` gives several words."""
        match = _PARAMETER.fullmatch(expression)
        if match is None:
            return [unknown(expression[:30])]
        mark, name, index, rest = match.groups()
        values = self._value(name, index)
        self.spend(sum(map(len, values)) + len(values))
        if (index in ("@", "*") or name in "@*") and (slice_match := re.fullmatch(r":\s*(-?\d+)(?::(\d+))?", rest)):
            # arguments are numbered from 1
            first = (
                int(slice_match[1]) if slice_match[1].startswith("-") else max(0, int(slice_match[1]) - (name in "@*"))
            )
            return values[first : first + int(slice_match[2]) if slice_match[2] else None]
        if mark == "!" and index in ("@", "*"):
            stored = self.by_name.get(name)
            if stored is None:
                values = [unknown(name)]
            elif isinstance(stored, dict):
                values = list(stored)
            else:
                values = [str(number) for number in range(len(stored))]
        elif mark == "!":
            values = (
                self.expand_parameter(values[0]) if values and is_known(values[0]) and values[0] else [unknown(name)]
            )
        elif mark == "#":
            return (
                [str(len(values) if index in ("@", "*") or name in "@*" else len(values[0]))]
                if all(map(is_known, values))
                else [unknown(name)]
            )
        return self._apply_modifier(name, values, rest) if rest else values

    def _value(self, name: str, index: str | None) -> list[str]:
        if name in ("@", "*") or name.isdecimal() or name == "#":
            if name == "0":
                return ["script"]
            if self.positional is None:
                return [unknown(name)]
            if name == "#":
                return [str(len(self.positional))]
            return list(self.positional) if name in "@*" else self.positional[int(name) - 1 : int(name)] or [""]
        stored = self.by_name.get(name)
        if stored is None:
            return [unknown(name)]
        if isinstance(stored, str):
            return [stored]
        if index in ("@", "*"):
            return list(stored.values()) if isinstance(stored, dict) else list(stored)
        key = self.expand(index or "0").strip("\"'")
        if isinstance(stored, dict):
            return [stored.get(key, "" if is_known(key) else unknown(name))]
        number = self.arithmetic(key)
        if not re.fullmatch(r"-?\d+", number):
            return [unknown(name)]
        if int(number) < -len(stored):
            return [""]
        return stored[int(number) :][:1] or [""]

    def split(self, text: str, max_fields: int = 0, separators: Value | None = None) -> list[str]:
        """Split ``text`` at ``separators`` (by default IFS) into at most ``max_fields`` fields; 0 means no limit."""
        separators = self.by_name.get("IFS") if separators is None else separators
        if separators == "":
            return [text]
        if not isinstance(separators, str) or not is_known(separators) or separators.isspace():
            if not max_fields and not is_known(text):  # an unknown value is one word, even if its name has spaces
                return re.findall(rf"(?:{_BEGIN}[^{_END}]*{_END}|\S)+", text)
            return text.split(None, max_fields - 1 if max_fields else -1)
        return (
            [text] if max_fields == 1 else re.split(f"[{re.escape(separators)}]", text, maxsplit=max(0, max_fields - 1))
        )

    def _apply_modifier(self, name: str, values: list[str], modifier: str) -> list[str]:
        """Apply the operator that follows the name in a parameter expansion, such as ``:-default``, to ``values``."""
        if match := re.match(r"(:?)([-=+?])(.*)", modifier, re.DOTALL):
            colon, sign, operand = match[1], match[2], _unmask_operators(match[3])
            is_set = name in self.by_name or bool(
                re.fullmatch(r"\d+", name) and self.positional is not None and int(name) <= len(self.positional)
            )
            is_set = is_set and not (colon and values == [""])
            if sign == "+":
                return [self.expand(operand).strip("\"'")] if is_set else [""]
            if not is_set and sign != "?":
                values = [self.expand(operand).strip("\"'")]
                if sign == "=":
                    self.by_name[name] = values[0]
            return values
        return [self._edit_string(value, modifier) if is_known(value) else value for value in values]

    def _edit_string(self, text: str, modifier: str) -> str:
        """Apply ``modifier`` to ``text``: remove a prefix or suffix, replace, take a substring, or change the case."""
        if match := re.match(r"(%%?|##?)(.*)", modifier, re.DOTALL):
            regex = self._compile_glob(match[2])
            sizes = range(len(text) + 1)
            for size in reversed(sizes) if len(match[1]) == 2 else sizes:
                affix, rest = (
                    (text[len(text) - size :], text[: len(text) - size])
                    if match[1][0] == "%"
                    else (text[:size], text[size:])
                )
                if regex.fullmatch(affix):
                    return rest
            return text
        if match := re.match(r"/([/#%]?)((?:\\.|[^/\\])*)/?(.*)", modifier, re.DOTALL):
            anchor, replacement = match[1], unquote(match[3], self.expand)
            if not match[2] and anchor not in ("#", "%"):
                return text
            regex = self._compile_glob(match[2], "^" if anchor == "#" else "", "$" if anchor == "%" else "")
            self.spend(len(replacement) * (len(regex.findall(text)) if anchor == "/" else 1))
            return regex.sub(lambda _: replacement, text, 0 if anchor == "/" else 1)
        if match := re.match(r":\s*(-?\d+)(?::\s*(-?\d+))?$", modifier):
            return text[int(match[1]) :][: int(match[2]) if match[2] else None]
        if modifier in ("^", ","):
            return (text[:1].upper() if modifier == "^" else text[:1].lower()) + text[1:]
        return text.upper() if modifier == "^^" else text.lower() if modifier == ",," else text

    def _compile_glob(self, text: str, before: str = "", after: str = "") -> re.Pattern[str]:
        return re.compile(f"{before}{glob_to_regex(text, self.expand)}{after}", re.DOTALL)

    def arithmetic(self, text: str) -> str:
        """Evaluate the arithmetic expression ``text``, including its assignments (``i++``, ``i += 2``)."""
        *before, last = text.split(",")
        for part in before:
            self.arithmetic(part)
        if (match := _ASSIGNMENT.fullmatch(last)) and (match[1] or match[3] or match[5]):
            first, name, after, sign, value = match.groups()
            previous = self.expand_parameter(name)[0]
            if name not in self.by_name or not previous:
                previous = "0"
            step = first or after
            result = self.arithmetic(
                f"({previous}) {step[0]} 1" if step else f"({previous}) {sign} ({value})" if sign else value
            )
            self.by_name[name] = result
            return previous if after else result
        if match := _TERNARY.fullmatch(last):
            chosen = self.arithmetic(match[1])
            return self.arithmetic(match[2 if chosen != "0" else 3]) if is_known(chosen) else chosen
        last = _INCREMENT.sub(lambda match: self.arithmetic(match[0]), last)
        text = re.sub(
            r"(?<![\w$])([A-Za-z_]\w*)", lambda match: self.expand_parameter(match[1])[0] or "0", self.expand(last)
        )
        for sign, word in (("&&", " and "), ("||", " or ")):
            text = text.replace(sign, word)
        text = re.sub(r"!(?!=)", " not ", text)
        try:
            return str(int(_evaluate(ast.parse(text.strip() or "0", mode="eval").body)))
        except (SyntaxError, ValueError, ArithmeticError, KeyError, RecursionError):
            return unknown("an arithmetic expression")


def _evaluate(node: ast.expr) -> int:
    """Evaluate an arithmetic syntax tree. Raise ValueError or KeyError if it is not integer arithmetic."""
    if isinstance(node, ast.Constant) and isinstance(node.value, int):
        return node.value
    if isinstance(node, ast.BinOp):
        return _OPERATORS[type(node.op)](_evaluate(node.left), _evaluate(node.right))
    if isinstance(node, ast.Compare) and len(node.ops) == 1:
        return int(_OPERATORS[type(node.ops[0])](_evaluate(node.left), _evaluate(node.comparators[0])))
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub):
        return -_evaluate(node.operand)
    if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
        return int(not _evaluate(node.operand))
    if isinstance(node, ast.BoolOp):
        return int((all if isinstance(node.op, ast.And) else any)(list(map(_evaluate, node.values))))
    raise ValueError("not an arithmetic expression")


_COMPARISONS = {"-eq": "==", "-ne": "!=", "-lt": "<", "-le": "<=", "-gt": ">", "-ge": ">="}


def evaluate_test(text: str, variables: Variables) -> Status:
    """Evaluate ``[ a = b ]``, ``[[ ]]`` or ``(( ))``. File tests and unknown values give ``Status.UNKNOWN``."""
    inner = re.sub(r"^(\[\[?|test\b)\s*|\s*\]\]?$", "", text)
    if inner.startswith("(("):
        return _status_of_number(variables.arithmetic(inner[2:-2]))
    for sign, short_circuit in (
        ("||", Status.SUCCESS),
        ("-o", Status.SUCCESS),
        ("&&", Status.FAILURE),
        ("-a", Status.FAILURE),
    ):
        if f" {sign} " in inner:
            results = [
                _evaluate_simple_test(part, variables, text.startswith("[[")) for part in inner.split(f" {sign} ")
            ]
            if short_circuit in results:
                return short_circuit
            return Status.UNKNOWN if Status.UNKNOWN in results else ~short_circuit
    return _evaluate_simple_test(inner, variables, text.startswith("[["))


def _evaluate_simple_test(text: str, variables: Variables, has_patterns: bool) -> Status:
    if text.startswith("! "):
        return ~_evaluate_simple_test(text[2:].strip(), variables, has_patterns)
    raw_words = split_condition(text)
    words = [unquote(word, variables.expand) for word in raw_words]
    if not all(map(is_known, words)):
        return Status.UNKNOWN
    if len(words) == 1:
        return Status.SUCCESS if words[0] else Status.FAILURE
    if len(words) == 2 and words[0] in ("-n", "-z"):
        return Status.SUCCESS if bool(words[1]) == (words[0] == "-n") else Status.FAILURE
    if len(words) != 3:
        return Status.UNKNOWN
    left, sign, right = words
    if sign in ("=", "==", "!="):
        is_equal = (
            re.fullmatch(glob_to_regex(raw_words[2], variables.expand), left, re.DOTALL) is not None
            if has_patterns
            else left == right
        )
        return Status.SUCCESS if is_equal == (sign != "!=") else Status.FAILURE
    if sign == "=~":
        return _match_regex(left, match_operand_to_regex(raw_words[2], variables.expand), variables)
    return (
        _status_of_number(variables.arithmetic(f"{left} {_COMPARISONS[sign]} {right}"))
        if sign in _COMPARISONS
        else Status.UNKNOWN
    )


def _match_regex(text: str, regex: str, variables: Variables) -> Status:
    try:
        match = re.search(regex, text)
    except re.error:
        return Status.UNKNOWN
    variables.by_name["BASH_REMATCH"] = [match[0], *(group or "" for group in match.groups())] if match else []
    return Status.SUCCESS if match else Status.FAILURE


def _status_of_number(number: str) -> Status:
    return Status.UNKNOWN if not is_known(number) else Status.FAILURE if number == "0" else Status.SUCCESS

"""Salvage pcs and crm commands that contain variables whose values are known only at run time."""

from __future__ import annotations

import re

from fenceline.config.formats.names import identifier
from fenceline.config.formats.shell.interpreter import show_unknown
from fenceline.config.formats.shell.variables import UNKNOWN, is_known

#: Parameters without which a fence device would fence the wrong nodes.
_TARGET_PARAMETERS = ("pcmk_host_list", "pcmk_host_map")
#: name=value, in crm and pcs.
_PAIR = re.compile(r"""\s([\w-]+)=("[^"]*"|'[^']*'|\S*)""")


def name_from_variable(variable: str) -> str:
    """Derive a name from the ``variable`` that would hold it."""
    return re.sub(r"^(?=\d)", "node", identifier(variable, "unknown"))


def name_unknown_variables(text: str) -> str:
    """Replace each unknown variable in ``text`` with a name derived from it."""
    return UNKNOWN.sub(lambda match: name_from_variable(match[1]), text)


def is_optional_pair(pair: str) -> bool:
    """Return whether a resource is still meaningful without ``pair``, a ``name=value``."""
    name, sign, _ = pair.partition("=")
    return bool(sign) and is_known(name) and name not in _TARGET_PARAMETERS


def drop_unknown_pairs(text: str) -> tuple[str, list[str]]:
    """Drop the optional ``name=value`` pairs with unknown values from a statement. Return (the rest, the pairs)."""
    dropped: list[str] = []

    def pair(match: re.Match[str]) -> str:
        if is_known(match[2]) or not is_optional_pair(match[0].strip()):
            return match[0]
        dropped.append(show_unknown(match[0].strip()))
        return ""

    return _PAIR.sub(pair, text), dropped

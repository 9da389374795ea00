"""Whether a text for crm was cut off: its last statement ends within a word, or before what it must say."""

from __future__ import annotations

#: What is followed by pairs of ``name=value``.
_PAIRS = ("params", "meta", "utilization", "attributes", "op_params", "op_meta")
OPTIONS = ("property", "rsc_defaults", "op_defaults")
_OPERATIONS = ("start", "stop", "monitor", "promote", "demote", "notify", "migrate_to", "migrate_from", "reload",
               "status", "probe", "recover", "validate-all", "meta-data")
#: {a statement: how many words it has at least}
_LEAST = {"primitive": 3, "group": 3, "clone": 3, "ms": 3, "location": 4, "colocation": 4, "order": 4, "rsc_ticket": 4,
          "role": 3}


def is_cut(statement: str) -> bool:
    """Whether ``statement``, in one line, is not whole. What ends after a whole word is taken as it is."""
    words = statement.split()
    if statement.count('"') % 2 or statement.count("'") % 2:
        return True
    if not words or len(words) < _LEAST.get(words[0], 0) or words[-1].endswith("="):
        return True
    if words[0] in ("location", "colocation", "order"):
        return words[-1].endswith(":")
    section, names = words[0], 0
    for word in words[1:]:
        if word in (*_PAIRS, "op", "rule", "select", "to", "operations"):
            section, names = word, 0
        else:
            names += 1
    if section in OPTIONS:
        return "=" not in words[-1]
    if section in _PAIRS:
        return names == 0 or ("=" not in words[-1] and words[-1][:1] not in "\"'$@" and '"' not in words[-1])
    if section == "op":
        return names == 0 or (names == 1 and words[-1] not in _OPERATIONS) or (names > 1 and "=" not in words[-1])
    return False

"""Detect a truncated crm statement."""

from __future__ import annotations

#: Keywords that are followed by ``name=value`` pairs.
_PAIR_KEYWORDS = ("params", "meta", "utilization", "attributes", "op_params", "op_meta")
OPTION_STATEMENTS = ("property", "rsc_defaults", "op_defaults")
_OPERATIONS = (
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "notify",
    "migrate_to",
    "migrate_from",
    "reload",
    "status",
    "probe",
    "recover",
    "validate-all",
    "meta-data",
)
#: {statement: its minimum number of words}
_MIN_WORDS = {
    "primitive": 3,
    "group": 3,
    "clone": 3,
    "ms": 3,
    "location": 4,
    "colocation": 4,
    "order": 4,
    "rsc_ticket": 4,
    "role": 3,
}


def is_truncated(statement: str) -> bool:
    """Return whether the one-line ``statement`` is visibly truncated. A cut between two words may go unseen."""
    words = statement.split()
    if statement.count('"') % 2 or statement.count("'") % 2:
        return True
    if not words or len(words) < _MIN_WORDS.get(words[0], 0) or words[-1].endswith("="):
        return True
    if words[0] in ("location", "colocation", "order"):
        return words[-1].endswith(":")
    section, word_count = words[0], 0
    for word in words[1:]:
        if word in (*_PAIR_KEYWORDS, "op", "rule", "select", "to", "operations"):
            section, word_count = word, 0
        else:
            word_count += 1
    if section in OPTION_STATEMENTS:
        return "=" not in words[-1]
    if section in _PAIR_KEYWORDS:
        is_pair_or_value = "=" in words[-1] or words[-1][:1] in "\"'$@" or '"' in words[-1]
        return word_count == 0 or not is_pair_or_value
    if section == "op":
        if word_count <= 1:
            return word_count == 0 or words[-1] not in _OPERATIONS
        return "=" not in words[-1]
    return False

"""The assertions for which the grammar's tokens are not enough.

Tokens have no voice, tense or number and little order, and they omit a few words such as "again". That is harmless for
an action. An assertion would become weaker, so it is refused.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from fenceline.scenario.grammar.forms import Form, meaning_of
from fenceline.scenario.grammar.tokens import NODE, TIME, Names, Token, pattern_tokens

_NOT = r"(?:\b(?:not|never|no|cannot|fails? to)|n['’]t)\b"
_NODES = r"(?:nodes|members|hosts|machines|survivors|replicas)"
_CHANGE = r"\b(?:again(?! and again)|any ?more|no longer(?! than))\b"
_PERIOD = rf"\b(?:was|were|had|did|been)(?:n['’]t)?\b|{_NOT}.*\b(?:get|got|acquir|regain|becom)"
_NAMES_VICTIM = (
    r"\b(?:is|are|was|were|be|been|being|gets?|got)(?:n['’]t)?(?: not| never| ever)* (?:fenced|stonith'?ed|shot)\b"
    r"|^(?:the |no )?(?:fencing|stonith) of\b|^the cluster (?:\S+ ){0,2}fence|\beach other\b"
)
#: (a pattern, the terms of which a step must have one if its text matches, the reason)
_REQUIRED_TERMS = (
    (rf"\b{_NODES}\b", "all no never one two drbd", "one node would satisfy the listed step; name each node"),
    (rf"\b(?:both|two|several|multiple) (?:cluster )?{_NODES}\b.*{_NOT}", "", "this may mean neither or not both"),
    (rf"\bonly\b.*{_NOT}", "", "the listed step says nothing about the other nodes"),
    (r"\bby (?:the |an )?administrator\b", "", "the listed step does not check who did it"),
    (r"\bno\w*\b.*\bfenc\w* before\b.*\bt(?:ake|aken|ook) ?over", "", "the listed step has the other order"),
    (r"sync(?:hroni[sz])?ing\b", "", "the listed step requires that the synchronization has finished"),
)
#: {words that no step accounts for: why the nearest step is not the same}
_CAUTIONS = {
    r"\b(?:twice|(?:exactly|only) once)\b": "no step counts how often something happens",
    r"\btotal\b": "a limit on the downtime applies to each incident, not to their sum",
    r"\b(?:immediately|already)\b": "a step without a deadline may take the whole failover budget",
    r"\bstill\b": 'only steps with "stays", "keeps", "never" or "not interrupted" cover the time since the fault',
}


def _unquoted(text: str) -> str:
    return re.sub(r'"[^"]*"', '""', text).lower()


def _has_any(form: Form, terms: str) -> bool:
    return any(set(meaning_of(pattern_tokens(term))) <= set(form.meaning) for term in terms.split())


def cautions(text: str) -> list[str]:
    """Return why the steps that resemble the unknown assertion ``text`` may not mean the same."""
    return [caution for pattern, caution in _CAUTIONS.items() if re.search(pattern, _unquoted(text))]


def lost_meaning(text: str, written: Sequence[Token], form: Form, names: Names, is_state: bool) -> str:
    """Return why ``form`` says less than the assertion ``text``, whose tokens are ``written``, or else "".

    ``is_state`` is whether the form's step checks only how things end up.
    """
    text, template = _unquoted(text), form.template.lower()

    def adds(pattern: str) -> bool:
        return bool(re.search(pattern, text)) and not re.search(pattern, template)

    for pattern, terms, reason in _REQUIRED_TERMS:
        if adds(pattern) and not _has_any(form, terms):
            return reason
    if adds(_CHANGE) and not (is_state or _has_any(form, "answer healthy rejoin sync")):  # these can be restored
        return 'the listed step does not tell a first event from a second; add: , counted from "WORDS"'
    has_default_deadline = TIME not in form.meaning and any(slot.word == TIME for slot in form.slots)
    if adds(_PERIOD) and (is_state or has_default_deadline):
        return "the listed step checks how things end up, not the time before"
    is_about_victims = re.search("is (?:not )?fenced", template) and _has_any(form, "NODE one")
    if is_about_victims and not re.search(_NAMES_VICTIM, text):
        return "the listed step checks which nodes are fenced, not who fences or how often"
    has_takeover = any(token.word == "takeover" for token in written)
    if has_takeover and any(token.word == NODE and token.after in ("takeover", "of") for token in written):
        return "the listed step names the new owner, not the old one"
    is_own_service = template.startswith("the service ") and "service" not in names.defaults
    if is_own_service and not text.startswith("the service "):
        return "there are several services; name each"
    return ""

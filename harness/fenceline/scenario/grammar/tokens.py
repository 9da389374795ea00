"""Reduce a step's text to tokens: its arguments in their standard form, and the stems of its other words."""

from __future__ import annotations

import functools
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import NamedTuple

from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Service, Topology
from fenceline.scenario.grammar import vocabulary
from fenceline.scenario.roles import ROLE
from fenceline.stacks.capabilities import capabilities_of

ARGUMENTS = NODE, NETWORK, NAME, TIME, NUMBER = "NODE", "NETWORK", "NAME", "TIME", "NUMBER"
WHOLE_NETWORK = "whole network"
_NUMBER = r"\d*\.?\d+"
_NUMERALS = {"a": 1, "an": 1, "half a": "0.5", "half an": "0.5", "fifteen": 15, "twenty": 20, "thirty": 30, "sixty": 60}
_NUMERALS |= {word: count for count, word in enumerate(re.findall(r"\w+", "one two three four five six seven"), 1)}
_NUMERALS |= {"eight": 8, "nine": 9, "ten": 10, "forty": 40, "fifty": 50, "ninety": 90}
_UNIT_S = {
    "h|hrs?|hours?": "3600",
    "m|mins?|minutes?": "60",
    "s|secs?|seconds?": "1",
    "ms|msecs?|milliseconds?": "0.001",
}
#: {a pattern for a count with one unit: the seconds of that unit}
_SPANS = {
    rf"({_NUMBER}[ -]?|(?:{'|'.join(_NUMERALS)})[ -])(?:{units})(?![a-z/])": Decimal(seconds)
    for units, seconds in _UNIT_S.items()
}
#: Only a smaller unit continues a duration. "10 seconds and 20 seconds" are two durations, and not their sum.
DURATION = "(?:{})".format(
    "|".join(
        first + "".join(f"(?:(?: and | )?{smaller})?" for smaller in list(_SPANS)[count:])
        for count, first in enumerate(_SPANS, 1)
    )
)
_MACHINE = "(?:node|host|server|machine)"
_LINK = "(?:network|link|connection|connectivity|cable|traffic|ring)s?"
#: {a role: a pattern for its other names}
_ROLES = {
    "the active node": rf"the (?:original(?:ly)? )?(?:(?:active|primary|master) {_MACHINE}|master)",
    "the standby": rf"the (?:(?:standby|passive|secondary|backup) {_MACHINE}|secondary)",
    "the storage host": rf"the (?:storage|SAN) (?:{_MACHINE}|array)",
}
_NETWORK_ROLES = {
    "heartbeat": "heartbeat|corosync|cluster",
    "service": "service|public|client",
    "storage": "storage|SAN|iSCSI",
    "management": "management",
}
#: Rewritings of the text between the arguments, in this order.
_SPELLINGS = (
    (r"['’]s\b|(?<=\w)-(?=\w)", " "),
    (r"\bcannot\b|\bcan['’]t\b", "can no"),
    (r"\bwon['’]t\b|n['’]t\b|\bnot\b", " no"),
    (r"\bthe (?:two (?=nodes))?(?=(?:cluster )?(?:nodes|services|resources|faults)\b)", "all "),
    # "I power NODE back on" becomes "I power back on NODE".
    (r"^(i \w+) (.+?)((?: back)? (?:on|off|up|down|in|back|online))(?=(?: again)?(?: for TIME)?$)", r"\1\3 \2"),
    (r"^i run\b", "i execute"),
    (r"\bgoes\b", "go"),
    (r"\b(?:is|was|be) within\b", "stay within"),  # a limit, unlike "there is an outage within"
    (r"\bthe last TIME", "the past TIME"),  # unlike "lasts TIME"
    (r"\bthe power on\b", "the power of"),
    (r"\bno mount\b", "never mount"),  # unlike "is not mounted", this is no state
    (r"\b(?:fenc|stonith)\w* (?:(?:should|must|happens?|occurs?|completes?) )*before\b", "fence_first"),
)


class Token(NamedTuple):
    """A term, or an argument.

    Attributes:
        word: The term's stem, or one of ``ARGUMENTS``.
        value: The argument as a definition expects it, but seconds without their unit. "" if it is left open.
        is_guess: Whether the text does not determine the value, as in "the failed node".
        after: The word before an argument.
    """

    word: str
    value: str = ""
    is_guess: bool = False
    after: str = ""


@dataclass(frozen=True)
class Names:
    """The names in a topology, and what a step means if it leaves one out.

    Attributes:
        nodes: The names of the nodes.
        networks: {a network's name or alias: its name}
        others: {the name of a service, application, daemon or DRBD resource: (the term that it implies, its argument)}
        defaults: {a placeholder: its only possible value}. The deadline ``seconds`` is the failover budget.
        capabilities: What the topology offers, or None if that is unknown.
        is_pair: Whether "both nodes" are all members.
    """

    nodes: tuple[str, ...] = ()
    networks: Mapping[str, str] = field(default_factory=dict)
    others: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    defaults: Mapping[str, str] = field(default_factory=dict)
    capabilities: Collection[str] | None = None
    is_pair: bool = False

    @classmethod
    def of(cls, topology: Topology) -> Names:
        """Return the names in ``topology``."""
        capabilities, networks = capabilities_of(topology), {name: name for name in topology.networks}

        def offered(prefix: str) -> list[str]:
            return [name.removeprefix(prefix) for name in capabilities if name.startswith(prefix)]

        replicated = offered("DRBD resource ")
        if len(replicated) == 1:
            (disk,) = (disk for kind in storage_kinds_in(topology) if kind.promotes for disk in kind.disks(topology))
            networks.setdefault("replication", getattr(disk, "network", None) or topology.networks_with("storage")[0])
        applications = [(alias, name) for name, each in topology.services.items() for alias in _aliases(each)]
        counts = Counter(application for application, _ in applications)
        others = {application: ("", name) for application, name in applications if counts[application] == 1}
        others |= {name: ("daemon", name) for name in offered("daemon ")}
        others |= {name: ("drbd", name) for name in replicated} | {name: ("", name) for name in topology.services}
        budgets_s = {f"{service.failover_budget:g}" for service in topology.services.values()}
        choices = {"service": topology.services, "drbd": replicated, "resource": replicated, "seconds": budgets_s}
        defaults = {placeholder: min(values) for placeholder, values in choices.items() if len(values) == 1}
        return cls(tuple(topology.nodes), networks, others, defaults, capabilities, len(topology.cluster_nodes) == 2)


def _aliases(service: Service) -> list[str]:
    """Return the words for the applications of ``service``: their names, those of their processes, and "database"."""
    names = [name for daemon in service.daemons for name in (daemon.name, daemon.process_name)]
    return list(dict.fromkeys(names + ["database"] * (service.protocol in DATABASE_PROTOCOLS)))


def stem(word: str) -> str:
    """Return the part of ``word`` that its regular inflections share."""
    word = re.sub(r"(?<=\w\w)ie[sd]$", "y", word)
    return re.sub(r"(?<=\w\w)(\w)\1$", r"\1", re.sub(r"(?<=\w\w\w)(?:e?ed|ing|es|e|(?<!s)s)$", "", word))


def seconds_of(duration: str) -> Decimal:
    """Return the seconds of a text that matches ``DURATION``."""
    seconds = Decimal(0)
    for span, unit_s in _SPANS.items():
        for count in re.findall(span, duration.lower()):
            seconds += Decimal(str(_NUMERALS.get(count.strip(" -"), count.strip(" -")))) * unit_s
    return seconds


def number_text(number: Decimal) -> str:
    """Return ``number`` without an exponent or trailing zeros."""
    return f"{number.normalize():f}"


def _argument_rules(names: Names, quotes: str) -> Iterator[tuple[str, str, Token]]:
    """Yield (pattern, the term that it implies, token) for each way to write an argument. The first match counts.

    ``{}`` in the token's value stands for the pattern's first group.
    """
    for name, (term, value) in sorted(names.others.items(), key=lambda item: -len(item[0])):
        yield rf'(?-i:"{re.escape(name)}"|{re.escape(name)})(?! {_LINK}\b)', term, Token(NAME, value)
    yield r'the node (?:running|hosting|that runs) "([^"]+)"', "", Token(NODE, 'the node that serves "{}" now')
    yield "the node (?:running|hosting|that runs) the service", "", Token(NODE, "the node that serves now")
    if {"service", "drbd"} <= names.defaults.keys():  # not in "NODE is the DRBD primary"
        serving = rf"(?<!is )(?<!be )(?<!comes )(?<!come )(?<!to )the (?:current )?DRBD primary(?: {_MACHINE})?"
        yield serving, "", Token(NODE, "the node that serves now")
    for role, pattern in _ROLES.items():
        yield pattern, "", Token(NODE, role)
    yield f"(?-i:({ROLE}))", "", Token(NODE, "{}")
    yield (
        rf"the (?:old|former|previous)(?:ly)? (?:active|primary)(?: {_MACHINE})?",
        "",
        Token(NODE, "the active node", True),
    )
    for name in names.nodes:
        yield rf'(?:(?:the )?{_MACHINE} )?(?-i:"{re.escape(name)}"|{re.escape(name)})', "", Token(NODE, f"node {name}")
    yield rf"(?:node )?({_MACHINE}-?\d+)", "", Token(NODE, "node {}")  # so that the message lists the topology's nodes
    vague = r"\w+ed(?:[ -](?:off|down))?|dead|new active|same|minority|hung|frozen"
    yield rf"(?:the|that) (?:(?:{vague}) )?node|it|the minority (?:partition|side)", "", Token(NODE, NODE, True)
    for role, aliases in _NETWORK_ROLES.items():
        yield rf"(?:{aliases})(?: {_LINK})+", "", Token(NETWORK, f"{role} network")
    for alias, name in names.networks.items():
        # Alone, these names are ordinary words.
        link = " network" if alias in (*_NETWORK_ROLES, "replication") else f"(?: {_LINK})*"
        yield rf'"?{re.escape(alias)}"?{link}|network {re.escape(alias)}', "", Token(NETWORK, f'network "{name}"')
    yield r'network "([^"]+)"', "", Token(NETWORK, 'network "{}"')
    yield "(?:cluster )?interconnect|heartbeats?", "", Token(NETWORK, "heartbeat network")
    storage = r"(?:(?:access|connection|connectivity|path) to (?:the |its )?)?(?:(?:shared|iSCSI) )?storage"
    yield storage, "", Token(NETWORK, "storage network", "replication" in names.networks)  # that is a local disk
    yield "network (?:cable|link)", "", Token(NETWORK, "NETWORK", True)
    everything = rf"(?:network(?:s| {_LINK})?|traffic|connectivity|communication|(?:connection|link)s?(?= between))"
    yield rf"(?:all (?:of )?(?:the |its )?|whole |entire )?{everything}", "", Token(NETWORK, WHOLE_NETWORK)
    yield r'(?<=the )"?([\w-]+)"? network', "", Token(NETWORK, 'network "{}"')  # the message will list the real ones
    yield quotes, "", Token(NAME, "{}")
    if "seconds" in names.defaults:
        yield "(?:the|its) (?:failover )?budget", "", Token(TIME, names.defaults["seconds"])
    yield f"({DURATION})", "", Token(TIME, "{}")
    yield f"({_NUMBER}(?:st|nd|rd|th))(?= percentile)", "", Token(NUMBER, "{}")
    yield f"({_NUMBER})", "", Token(NUMBER, "{}")


def _compiled(names: Names, quotes: str) -> list[tuple[re.Pattern[str], str, Token]]:
    return [
        (re.compile(rf"(?:{pattern})(?![\w-]|\.\w)", re.IGNORECASE), term, token)
        for pattern, term, token in _argument_rules(names, quotes)
    ]


_QUOTES, _NESTED_QUOTES = '"([^"]*)"', '"(.*)"'
_PATTERN_RULES = [*((re.compile(rf"{word}\b"), "", Token(word)) for word in ARGUMENTS), *_compiled(Names(), _QUOTES)]
_GRAMMATICAL, _LINKING = set(vocabulary.GRAMMATICAL.split()), set(vocabulary.LINKING.split())


def _words(text: str) -> list[str]:
    return [word for word in re.findall(r"\w+|[<>]=|\S", text) if word not in _GRAMMATICAL]


def entries(table: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield (text, its replacement) for each entry of a table in ``vocabulary``."""
    return ((text, key) for key, texts in table.items() for text in texts.split(", "))


def _stems(text: str) -> tuple[str, ...]:
    return tuple(map(stem, _words(text)))


_SYNONYMS = {_stems(text): _stems(key) for text, key in entries(vocabulary.SYNONYMS)}
_LONGEST_SYNONYM = max(map(len, _SYNONYMS))
#: The terms that the vocabulary knows. Their voice and their position do not matter.
KNOWN_TERMS = frozenset(
    term
    for table in (vocabulary.SYNONYMS, vocabulary.IDIOMS, vocabulary.HINTS)
    for text, key in entries(table)
    for term in _stems(key if table is vocabulary.SYNONYMS else f"{text} {key}")
)


def _extract_arguments(text: str, rules: list[tuple[re.Pattern[str], str, Token]]) -> tuple[str, list[Token]]:
    """Return ``text`` in lower case with one of ``ARGUMENTS`` in place of each argument, and the arguments."""
    pieces, arguments, end = [], [], 0
    for start in (match.start() for match in re.finditer(r'(?<![\w.])(?:[\w"]|\.\d)', text)):
        matches = ((pattern.match(text, start), term, token) for pattern, term, token in rules if start >= end)
        for match, term, token in matches:
            if match:
                value = token.value.replace("{}", match[1]) if "{}" in token.value else token.value
                is_duration = token == Token(TIME, "{}")
                arguments.append(token._replace(value=number_text(seconds_of(value)) if is_duration else value))
                pieces += [text[end:start].lower(), f" {term} {token.word} "]
                end = match.end()
                break
    return " ".join("".join([*pieces, text[end:].lower()]).split()), arguments


def _terms(text: str) -> Iterator[str]:
    """Yield the stems of ``text``, with synonyms replaced. An unknown verb in the passive voice keeps its "ed"."""
    text = re.sub(r"^(?:we|(?:the|an) (?:operator|administrator|admin)) ", "i ", text)
    is_active = text.startswith("i ")
    for pattern, replacement in _SPELLINGS:
        text = re.sub(pattern, replacement, text)
    words = _words(text)[is_active:]
    stems, position = tuple(map(stem, words)), 0
    while position < len(stems):
        phrases = (stems[position : position + length] for length in range(_LONGEST_SYNONYM, 0, -1))
        phrase = next((phrase for phrase in phrases if phrase in _SYNONYMS), None)
        is_passive = words[position].endswith("ed") or (is_active and position == 0)
        if phrase:
            yield from _SYNONYMS[phrase]
        else:
            yield stems[position] + ("ed" if is_passive and stems[position] not in KNOWN_TERMS else "")
        position += len(phrase) if phrase else 1


def _tokens(text: str, rules: list[tuple[re.Pattern[str], str, Token]]) -> tuple[Token, ...]:
    text, arguments = _extract_arguments(text, rules)
    terms, tokens = list(_terms(text)), []
    for before, term, following in zip(["", *terms], terms, [*terms[1:], ""], strict=False):
        if term in ARGUMENTS:
            tokens.append(arguments.pop(0)._replace(after=before))
        elif term not in _LINKING or following in ("", "for", "within"):  # as in "NODE is on"
            tokens.append(Token(term))
    if any(token.word == NETWORK and token.value != WHOLE_NETWORK for token in tokens):  # "all traffic on NETWORK"
        return tuple(token for token in tokens if token[:2] != (NETWORK, WHOLE_NETWORK))
    return tuple(tokens)


@functools.cache
def pattern_tokens(text: str) -> tuple[Token, ...]:
    """Return the tokens of a definition's or an idiom's ``text``, in which ``ARGUMENTS`` stand for open arguments."""
    return _tokens(text, _PATTERN_RULES)


def analyses(text: str, names: Names) -> list[tuple[Token, ...]]:
    """Return the ways to divide a step's ``text`` into tokens, the most specific first.

    A name from the topology may also be an ordinary word or a command, and a command may contain quotes.
    """
    text = text if names.is_pair else re.sub(r"\b(?:both|the two) (?=(?:cluster )?nodes)", "two ", text)
    # For one node, this is another fault than a partial loss.
    text = re.sub(r"\b100 ?(?:%|percent) (?:of )?(?:the |its |all )?(?=packet)", "all ", text)
    plain = Names(names.nodes, names.networks, {}, names.defaults)
    ways = (names, _QUOTES), (plain, _QUOTES), (Names(names.nodes), _NESTED_QUOTES)
    return list(dict.fromkeys(_tokens(text, _compiled(*way)) for way in ways))

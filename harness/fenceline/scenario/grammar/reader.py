"""Find the one definition that a step's text means, or else the steps to suggest.

In this module a ``definition`` is pytest-bdd's ``StepFunctionContext``.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from fenceline.core.errors import FaultError
from fenceline.core.places import documentation
from fenceline.core.spelling import similar_words
from fenceline.scenario.grammar import vocabulary
from fenceline.scenario.grammar.forms import Form, Meaning, forms_of, meaning_of
from fenceline.scenario.grammar.idioms import Tokens, equivalents, guesses
from fenceline.scenario.grammar.restrictions import cautions, lost_meaning
from fenceline.scenario.grammar.tokens import (
    ARGUMENTS,
    DURATION,
    KNOWN_TERMS,
    NODE,
    NUMBER,
    TIME,
    Names,
    analyses,
    number_text,
    pattern_tokens,
    seconds_of,
    stem,
)
from fenceline.scenario.names import is_fenceline_step

if TYPE_CHECKING:
    from fenceline.scenario.context import ScenarioContext

_COUNTED_FROM = re.compile(
    rf'(?P<step>.+?)(?:,? counted from|(?P<deadline> within {DURATION}) (?:after|of)) "(?P<words>.+)"'
)
_LASTING = re.compile(rf"(?P<step>.+?),? for (?P<duration>{DURATION})", re.IGNORECASE)
_DELAYED = re.compile(rf"(?P<duration>{DURATION})(?P<step> after [^:]+: .+)")
_DESCRIBES_CLUSTER = re.compile(r'topology|node (?:\w+ )*cluster|cluster (?:with|of|using|")|" cluster', re.IGNORECASE)
_BRING_UP = 'Given the topology "TOPOLOGY" is up and "SERVICE" is answering'
_MIN_SIMILARITY = 0.5  # the similarity from which a step is suggested
_MAX_SIMILARITY_GAP = 0.15  # to the best suggestion
#: The time to read a freely worded step grows with the square of its length.
MAX_STEP_LENGTH = 10_000
_NO_SUGGESTION = f"list of all steps: `fenceline steps [WORD]`, or {documentation('reference/steps.md')}"
#: How much a token counts towards the similarity of two steps. Other terms count 1.
_WEIGHTS = dict.fromkeys(ARGUMENTS, 0.4) | dict.fromkeys(("to", "from", "by", "for", "within", "and", "all"), 0.2)
_WEIGHTS["fence_first"] = 4
#: Two steps that share only these are not alike.
_VAGUE_TERMS = {*_WEIGHTS, "no", stem("node"), "cluster", "one", "exactly", "can"}
_NEGATIVE, _HEALING = (set(meaning_of(pattern_tokens(terms))) for terms in (vocabulary.NEGATIVE, vocabulary.HEALING))


class UnreadableStep(FaultError):
    """A step's text means no definition, or more than one."""


@dataclass(frozen=True)
class Reading:
    """What a step means.

    Attributes:
        text: The step in the words of its ``definition``, without the following clauses.
        lasts_s: The seconds after which the faults that the step injects are healed.
        counted_from: A part of the text of the earlier step at which this step's window starts.
    """

    kind: str
    text: str
    definition: Any
    lasts_s: float | None = None
    counted_from: str | None = None

    def __str__(self) -> str:
        lasting = "" if self.lasts_s is None else f" for {self.lasts_s:g} seconds"
        origin = "" if self.counted_from is None else f', counted from "{self.counted_from}"'
        return _in_singular(f"{self.text}{lasting}") + origin

    @property
    def arguments(self) -> dict[str, Any]:
        """The arguments of the step function."""
        return self.definition.parser.parse_arguments(self.text) or {}

    @property
    def is_timed(self) -> bool:
        """Whether the step injects a fault "for N seconds"."""
        return _injects(self.definition) and _LASTING.fullmatch(str(self)) is not None

    @property
    def call_options(self) -> dict[str, Any]:
        """The further argument with which the step function applies the clauses, if there are any."""
        return {} if self.lasts_s is None and self.counted_from is None else {"fenceline_clause": self._clause}

    def _clause(self, context: ScenarioContext) -> contextlib.AbstractContextManager[Any]:
        if self.lasts_s is not None:
            return context.faults.lasting(self.lasts_s)
        return context.counting_from(self.counted_from or "")

    def run(self, context: ScenarioContext) -> None:
        """Run the step in the ``ScenarioContext``."""
        __tracebackhide__ = True
        self.definition.step_func(context, **self.arguments, **self.call_options)


def _in_singular(text: str) -> str:
    return re.sub(r"(?<![\d.])1 seconds( pass$)?", lambda match: "1 second passes" if match[1] else "1 second", text)


def _pattern(parser: Any) -> str:
    return str(parser.name) if hasattr(parser, "regex") else re.escape(parser.name)


def _injects(definition: Any) -> bool:
    return bool(getattr(definition.step_func, "faults", ())) or "(?P<parameters>" in definition.parser.name


def _needs(definition: Any) -> set[str]:
    """Return what a step requires of the topology, whatever its arguments."""
    function = definition.step_func
    needs = *getattr(function, "needs", ()), *getattr(function, "needs_of", lambda arguments: ())({})
    return {need for need in needs if "{" not in need}


def _polarity(kind: str, meaning: Meaning) -> tuple[bool, bool]:
    """Return two flags in which opposites differ: negation, and healing, two owners or the secondary role."""
    negative = _NEGATIVE if kind != "when" else {"no", "never", "without"}
    is_negated = (
        sum(word in negative or bool(re.match("un(?!plug|der|it$|til$)|non", word)) for word in meaning) % 2 == 1
    )
    return is_negated, not {"two", "both", "secondary"}.isdisjoint(
        meaning
    ) if kind == "then" else not _HEALING.isdisjoint(meaning)


def _similarity(one: Meaning, other: Meaning) -> float:
    """Return the weighted share of the tokens that both have."""
    common = sum(_WEIGHTS.get(word, 1) for word in (Counter(one) & Counter(other)).elements())
    return 2 * common / sum(_WEIGHTS.get(word, 1) for word in (*one, *other))


class StepReader:
    """Reads the steps of one scenario. ``find_names`` is called only for a text that is not a definition's own."""

    def __init__(self, definitions: Sequence[Any], find_names: Callable[[], Names] = Names) -> None:
        self._definitions, self._find_names = definitions, find_names

    @functools.cached_property
    def _names(self) -> Names:
        return self._find_names()

    @functools.cached_property
    def _forms(self) -> list[tuple[Any, Form]]:
        return [
            (definition, form)
            for definition in self._definitions
            if is_fenceline_step(definition)
            for form in forms_of(_pattern(definition.parser))
        ]

    def knows(self, kind: str, text: str) -> bool:
        """Return whether ``text`` means at least one step of ``kind``."""
        return len(text) <= MAX_STEP_LENGTH and bool(self._readings(kind, text))

    @functools.cached_property
    def _states(self) -> set[Any]:
        """The step functions that check a state. They are those that serve after both Given and Then."""
        given = {each.step_func for each in self._definitions if each.type == "given"}
        return {each.step_func for each in self._definitions if each.type == "then"} & given

    def read(self, kind: str, text: str) -> Reading:
        """Return the meaning of a step of ``kind``: given, when or then.

        Raises:
            UnreadableStep: If there is none, or more than one. The message has the steps to write instead.
        """
        if len(text) > MAX_STEP_LENGTH:
            raise UnreadableStep(f"a step may have {MAX_STEP_LENGTH} characters: shorten it: {text[:60]}...")
        readings = self._readings(kind, text)
        if len(readings) == 1:
            return readings[0]
        step = f"{kind.capitalize()} {text}"
        if readings:
            names = ", ".join(sorted(reading.definition.step_func.__name__ for reading in readings))
            choices = {f"\n    write: {kind.capitalize()} {each}" for each in readings if str(each) != text}
            raise UnreadableStep(f"ambiguous ({names}): {step}{''.join(sorted(choices))}")
        notes = [objection for *_, objection in self._matches(kind, text)][:1]
        notes += cautions(text) if kind == "then" else []
        hints = [] if notes else self._misspellings(kind, text)
        hints = hints or [f"nearest: {each}" for each in self.suggestions(kind, text)] or [_NO_SUGGESTION]
        raise UnreadableStep("\n    ".join([f"unknown step: {step}", *hints, *(f"note: {each}" for each in notes)]))

    def _readings(self, kind: str, text: str) -> list[Reading]:
        if kind == "then" and (match := _COUNTED_FROM.fullmatch(text)):
            readings = self._readings(kind, match["step"] + (match["deadline"] or ""))
            readings = [each for each in readings if hasattr(each.definition.step_func, "takes_clauses")]
            if readings:
                return [replace(each, counted_from=match["words"]) for each in readings if not each.counted_from]
        if readings := self._literal_readings(kind, text):
            return readings
        if match := _DELAYED.fullmatch(text):
            return self._literal_readings(
                kind, f"{number_text(1000 * seconds_of(match['duration']))} ms{match['step']}"
            )
        lasting = _LASTING.fullmatch(text) if kind == "when" else None
        if (readings := self._free_readings(kind, text)) or not lasting:
            return readings
        readings = self._literal_readings(kind, lasting["step"]) or self._free_readings(kind, lasting["step"])
        return [
            replace(each, lasts_s=float(seconds_of(lasting["duration"])))
            for each in readings
            if _injects(each.definition) and not each.is_timed
        ]

    def _literal_readings(self, kind: str, text: str) -> list[Reading]:
        matching = (each for each in self._definitions if each.type in (None, kind) and each.parser.is_matching(text))
        return list({definition.step_func: Reading(kind, text, definition) for definition in matching}.values())

    def _free_readings(self, kind: str, text: str) -> list[Reading]:
        """Return the readings that need the fewest idioms, and then the fewest defaults."""
        by_cost: dict[tuple[int, ...], dict[Any, Reading]] = {}
        for cost, reading, objection in self._matches(kind, text):
            if not objection:
                key = reading.definition.step_func, *sorted(reading.arguments.items())
                by_cost.setdefault(cost, {}).setdefault(key, reading)
        return list(by_cost[min(by_cost)].values()) if by_cost else []

    def _matches(self, kind: str, text: str) -> Iterator[tuple[tuple[int, ...], Reading, str]]:
        """Yield (cost, reading, why it says less than ``text`` or "") for each form with the tokens of ``text``."""
        forms: dict[Meaning, list[tuple[Any, Form]]] = {}
        for definition, form in self._forms:
            # The step that brings a topology up is the source of all names, so it is read only literally.
            if definition.type in (None, kind) and not any(slot.name == "topology" for slot in form.slots):
                forms.setdefault(form.meaning, []).append((definition, form))
        for rank, written in enumerate(analyses(text, self._names)):
            if any(token.is_guess for token in written):
                continue
            for tokens, depth in equivalents(written).items():
                for definition, form in forms.get(meaning_of(tokens), ()):
                    values = form.values(tokens, self._defaults(kind))
                    reading = Reading(kind, form.text(values), definition)
                    if all(values) and form.fits(tokens, written) and definition.parser.is_matching(reading.text):
                        is_state = definition.step_func in self._states
                        is_assertion = kind == "then" or is_state
                        objection = lost_meaning(text, written, form, self._names, is_state) if is_assertion else ""
                        yield (rank, depth, len(values)), reading, objection

    def suggestions(self, kind: str, text: str) -> list[str]:
        """Return up to three steps that are most like ``text`` and not its opposite, best first, with keywords."""
        if kind == "given" and _DESCRIBES_CLUSTER.search(text):
            return [_BRING_UP]
        lasting = _LASTING.fullmatch(text) if kind == "when" else None
        ranked = sorted(self._candidates(kind, text), key=lambda each: (-each[0], each[1].type or "", each[2].template))
        steps: dict[Any, str] = {}
        for score, definition, form, tokens in ranked:
            if score < ranked[0][0] - _MAX_SIMILARITY_GAP:
                break
            keyword = definition.type or kind
            is_directed = form.meaning.count(NODE) > 1 and not {"from", "by"}.isdisjoint(form.meaning)
            known = [token for token in tokens if not (is_directed and token.word == NODE)]  # they might be swapped
            has_stray_number = NUMBER in meaning_of(tokens) and NUMBER not in form.meaning  # it may be the deadline
            step = form.text(form.values(known, self._defaults("" if has_stray_number else keyword)))
            if lasting and _injects(definition) and TIME not in form.meaning:
                step += f" for {number_text(seconds_of(lasting['duration']))} seconds"
            steps.setdefault(definition.step_func, f"{keyword.capitalize()} {_in_singular(step)}")
        return list(steps.values())[:3]

    def _defaults(self, kind: str) -> dict[str, str]:
        """Return the defaults of placeholders. The failover budget is the deadline only of assertions."""
        return {key: value for key, value in self._names.defaults.items() if key != "seconds" or kind == "then"}

    def _candidates(self, kind: str, text: str) -> Iterator[tuple[float, Any, Form, Tokens]]:
        """Yield (similarity, definition, form, tokens) for the forms that resemble a rewriting of ``text``."""
        offered = self._names.capabilities
        usable = [each for each in self._forms if offered is None or all(map(offered.__contains__, _needs(each[0])))]
        for written in analyses(text, self._names)[:2]:
            same = equivalents(written)
            for tokens, depth in (guesses(written) | same).items():
                meaning, is_equivalent = meaning_of(tokens), tokens in same
                words, polarity = set(meaning), _polarity(kind, meaning)
                for definition, form in usable:
                    if definition.type not in (None, kind):
                        is_relevant = is_equivalent and meaning == form.meaning  # only the keyword is wrong
                    else:  # a hint leads to one step, and may have turned a negation into a word such as "stop"
                        spare = words - {*_WEIGHTS} - form.terms
                        is_hinted = (
                            form.terms <= words and len(spare) < max(2, len(form.terms)) and spare.isdisjoint(_NEGATIVE)
                        )
                        is_relevant = is_equivalent or is_hinted
                    if not is_relevant or words.isdisjoint(form.terms - _VAGUE_TERMS):
                        continue
                    similarity = _similarity(meaning, form.meaning) - 0.05 * (not form.fits(tokens, ()))
                    if similarity >= _MIN_SIMILARITY and polarity == _polarity(kind, form.meaning):
                        penalty = 0.03 * depth + 0.001 * len(form.slots) + 0.1 * (definition.type not in (None, kind))
                        yield similarity - penalty, definition, form, tokens

    def _misspellings(self, kind: str, text: str) -> list[str]:
        """Return a hint that names the misspelt words of ``text``, if correcting them makes it a step."""
        texts = [form.template for _, form in self._forms]
        texts += [
            *itertools.chain(*vocabulary.SYNONYMS.items()),
            vocabulary.GRAMMATICAL,
            "active standby crashes seconds",
        ]
        words = sorted(set(re.findall(r"[A-Za-z]{2,}", " ".join([*texts, *self._names.nodes, *self._names.others]))))
        pieces = re.split(r'("[^"]*"|[\w-]+)', text)
        options = [
            [*similar_words(piece, words, 0.8, count=2), piece] if _is_unknown(piece, words) else [piece]
            for piece in pieces
        ]
        for corrected in itertools.islice(itertools.product(*options), 9):
            if list(corrected) != pieces and self._readings(kind, "".join(corrected)):
                typos = (f'"{old}" should be "{new}"' for old, new in zip(pieces, corrected, strict=True) if old != new)
                return [f"misspelt: {', '.join(typos)}"]
        for name in (piece for piece in pieces if re.fullmatch(r"[\w-]*\d[\w-]*", piece) and piece[0].isalpha()):
            if any(self._readings(kind, text.replace(name, node)) for node in self._names.nodes[:1]):
                return [f"there is no node {name}; the nodes are {', '.join(self._names.nodes)}"]
        return []


def _is_unknown(piece: str, words: Iterable[str]) -> bool:
    return piece.isalpha() and piece not in words and stem(piece.lower()) not in KNOWN_TERMS


def is_about(step_text: str, query: str) -> bool:
    """Return whether a step has all words of ``query``, or the terms that they may mean."""
    if all(word in step_text.lower() for word in query.lower().split()):
        return True
    terms = set(meaning_of(pattern_tokens(step_text)))
    return any(wanted and wanted <= terms for wanted in _terms_for(query))


@functools.cache
def _terms_for(query: str) -> list[set[str]]:
    tokens = pattern_tokens(f"NODE NETWORK {query.lower()}")
    rewritten = guesses(tokens) | equivalents(tokens)
    return [set(meaning_of(each)) - {*ARGUMENTS} for each, depth in rewritten.items() if depth < 2]

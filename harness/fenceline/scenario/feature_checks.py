"""Static checks of a feature file: whether it is a Fenceline feature, and which of its lines would not work.

In this module a ``definition`` is pytest-bdd's ``StepFunctionContext``.
"""

from __future__ import annotations

import difflib
import inspect
import itertools
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from pytest_bdd.gherkin_parser import get_gherkin_document
from pytest_bdd.parser import Feature
from pytest_bdd.steps import step_function_context_registry

from fenceline.core.places import documentation
from fenceline.core.registry import modules
from fenceline.core.spelling import similar_words
from fenceline.scenario.gates import Gate
from fenceline.scenario.names import CONTEXT_FIXTURE, REPEAT, REPEAT_TAG, slug
from fenceline.scenario.step_requirements import capability_problems, matches, step_texts
from fenceline.scenario.step_synonyms import SYNONYMS, equivalent_steps

_MIN_SIMILARITY = 0.6  # the similarity from which a step is suggested
_PREFIX_SIMILARITY = 0.9  # the similarity given to a step that starts with the unknown text
#: The hint if no step is similar.
_NO_SUGGESTION = f"\n    list of all steps: `fenceline steps [WORD]`, or {documentation('reference/steps.md')}"


def step_definitions() -> list:
    """Return all step definitions that pytest-bdd knows."""
    modules("step")
    return list({id(definition): definition for definition in step_function_context_registry.values()}.values())


def is_fenceline_step(definition: Any) -> bool:
    """Return whether the step ``definition`` is a Fenceline step, which means that it takes the scenario context."""
    return CONTEXT_FIXTURE in inspect.signature(definition.step_func).parameters


def has_fenceline_step(path: Path) -> bool:
    """Return whether any line of the feature file is a Fenceline step.

    Other feature files belong to other test suites, which bind them in their own test modules.
    """
    definitions = [definition for definition in step_definitions() if is_fenceline_step(definition)]
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
    except (OSError, UnicodeDecodeError):
        return False
    texts = (line.strip().partition(" ")[2].strip() for line in lines)  # without its Given, When, Then, And, But or *
    return any(definition.parser.is_matching(text) for text in texts if text for definition in definitions)


def feature_problems(path: Path, feature: Any, project_folders: Sequence[Path]) -> list[str]:
    """Return all problems that keep ``feature``, the file at ``path``, from running.

    ``project_folders`` are the project's topology folders.
    """
    definitions = step_definitions()
    problems = [*title_problems(path), *tag_problems(path, feature), *step_problems(path, feature)]
    return problems or list(capability_problems(path, feature, definitions, project_folders))


def title_problems(path: Path) -> Iterator[str]:
    """Yield a message for each scenario that would be hidden by another one whose title gives the same test name."""
    seen: dict[str, int] = {}
    document = get_gherkin_document(str(path), "utf-8")
    children = document.feature.children if document.feature else []
    children = [inner for child in children for inner in (child.rule.children if child.rule else [child])]
    for scenario_data in (child.scenario for child in children if child.scenario):
        line = scenario_data.location.line
        first = seen.setdefault(slug(scenario_data.name), line)
        if first != line:
            yield f"{path}:{line}: the scenario in line {first} has the same title: {scenario_data.name}"


def tag_problems(path: Path, feature: Feature) -> Iterator[str]:
    """Yield a message for each malformed ``@repeat(N)`` or ``@p95(10s)`` tag, which would be silently ignored."""
    for template in feature.scenarios.values():
        for tag in sorted({*template.tags, *feature.tags, *(tag for table in template.examples for tag in table.tags)}):
            if tag.lower().startswith(REPEAT) and not re.fullmatch(REPEAT_TAG, tag):
                yield f"{path}:{template.line_number}: @{tag} has no valid count; write @{REPEAT}(5): {template.name}"
            elif re.match(r"[pP](?:[\d.]+[(=<:-]|[5-9]\d$)", tag) and Gate.parse(tag) is None:
                yield f"{path}:{template.line_number}: @{tag} is no valid gate; write @p95(10s): {template.name}"


def readable_pattern(pattern: str) -> str:
    """Return a step's regular expression in readable form, with each named group replaced by its name."""
    pattern = re.sub(r"\(\?P<(\w+)>(?:[^()]|\([^()]*\))*\)", lambda match: match[1].upper(), pattern)
    pattern = re.sub(r"(\w)\?", r"\1", pattern)  # an optional plural s
    return pattern.removesuffix("$").replace("\\", "")


def display_text(definition: Any) -> str:
    """Return the text of the step ``definition`` for display: the ``display`` attribute of its function or parser, if
    any.
    """
    for source in (definition.step_func, definition.parser):
        if hasattr(source, "display"):
            return source.display
    pattern = getattr(definition.parser, "regex", None)
    return readable_pattern(pattern.pattern) if pattern else definition.parser.name


def choices(definition: Any) -> dict[str, list[str]]:
    """Return the placeholders of a step that have a fixed set of values, such as {"WAY": ["forward", "back"]}."""
    regex = getattr(definition.parser, "regex", None)
    groups = re.findall(r"\(\?P<(\w+)>([a-z0-9 -]+(?:\|[a-z0-9 -]+)+)\)", regex.pattern if regex else "")
    return {name.upper(): values.split("|") for name, values in groups}


def similar_steps(kind: str, text: str, definitions: Iterable[Any]) -> list[str]:
    """Return up to three steps that are most similar to ``text``, best first, each with its keyword.

    Steps of the same ``kind`` are preferred. If ``text`` only lacks the word ``node`` before a node's name, return the
    corrected text instead.
    """
    definitions = list(definitions)
    same_kind = [definition for definition in definitions if definition.type in (None, kind)]
    if (corrected := _with_node_inserted(text, same_kind)) is not None:
        return [f"{kind.capitalize()} {corrected}"]
    scores: dict[str, float] = {}
    wanted = _without_arguments(text)
    equivalents = equivalent_steps(wanted)
    for definition in definitions:
        if definition.type in (None, "given", "when", "then"):
            step_text = display_text(definition)
            existing = _without_arguments(step_text)
            similarity = difflib.SequenceMatcher(None, wanted, existing, autojunk=False).ratio()
            if existing.startswith(f"{wanted} "):
                similarity = max(similarity, _PREFIX_SIMILARITY)  # the text is right but incomplete
            if existing in equivalents:
                similarity = 1.5  # a known paraphrase outranks every merely similar text
            if definition.parser.is_matching(text):
                similarity = 2.0  # the text is right but has the wrong keyword
            if similarity >= _MIN_SIMILARITY and is_fenceline_step(definition):
                suggestion = f"{(definition.type or kind).capitalize()} {step_text}"
                scores[suggestion] = similarity + (0.1 if definition.type in (None, kind) else 0.0)
    return sorted(scores, key=lambda candidate: (-scores[candidate], candidate))[:3]


def _with_node_inserted(text: str, definitions: Iterable[Any]) -> str | None:
    """Return ``text`` with ``node`` inserted before one or two words so that a step matches, or None."""
    word_starts = [match.start() for match in re.finditer(r"(?<!\S)(?<!node )[\w-]+", text)]
    for positions in (*itertools.combinations(word_starts, 1), *itertools.combinations(word_starts, 2)):
        candidate = text
        for position in reversed(positions):
            candidate = f"{candidate[:position]}node {candidate[position:]}"
        if any(definition.parser.is_matching(candidate) for definition in definitions):
            return candidate
    return None


def _misspelling_hint(kind: str, text: str, definitions: Sequence[Any]) -> str:
    """Return a hint that names the misspelt words of ``text``, if correcting them makes it a step. Otherwise ""."""
    wordings = [
        *map(display_text, definitions),
        *(pattern for pattern, _ in SYNONYMS.values()),
        "active standby storage host",
    ]
    vocabulary = sorted(set(re.findall(r"[A-Za-z]{2,}", " ".join(wordings))))
    pieces = re.split(r'("[^"]*"|[\w-]+)', text)
    options = [
        [*similar_words(piece, vocabulary, 0.65, count=2), piece]  # it may be a node's name
        if piece.isalpha() and piece not in vocabulary
        else [piece]
        for piece in pieces
    ]
    for corrected in itertools.islice(itertools.product(*options), 27):
        if any(matches(definition, kind, "".join(corrected)) for definition in definitions):
            typos = (f'"{old}" should be "{new}"' for old, new in zip(pieces, corrected, strict=True) if old != new)
            return f"\n    misspelt: {', '.join(typos)}"
    return ""


def _without_arguments(text: str) -> str:
    """Return ``text`` with names, numbers and roles replaced by X."""
    text = re.sub(r'(network )?"[^"]*"', "X", text)
    text = re.sub(
        r"\b(OTHER-NODE|NODE|the (DC|active node|(second )?standby|storage host|client|quorum device)|"
        r"(the )?node [\w-]+)(?!\w)",
        "X",
        text,
    )
    text = re.sub(r"\b(heartbeat|service|storage|management) network\b|\b[A-Z]{2,}\b", "X", text)
    return re.sub(r"\b(\d+(\.\d+)?|N) seconds?\b|\b\d+(\.\d+)?\b", "X", text)


def step_problems(path: Path, feature: Feature) -> Iterator[str]:
    """Yield a message for each step of ``feature`` that matches no definition, or more than one."""
    definitions = step_definitions()
    for template in feature.scenarios.values():
        examples = [row for table in template.examples for row in table.as_contexts()] or [{}]
        # a step without placeholders is the same in every row
        steps = {(step.line_number, step.name): step for row in examples for step in template.render(row).steps}
        if not steps:
            yield f"{path}:{template.line_number}: no steps, so nothing that could fail: {template.name}"
        for step in steps.values():
            for kind, text in step_texts(step, definitions):
                matching = [definition for definition in definitions if matches(definition, kind, text)]
                location = f"{path}:{step.line_number}"
                if not matching:
                    suggestions = "".join(
                        f"\n    nearest: {suggestion}" for suggestion in similar_steps(kind, text, definitions)
                    )
                    hint = _misspelling_hint(kind, text, definitions) or suggestions or _NO_SUGGESTION
                    yield f"{location}: unknown step: {kind.capitalize()} {text}{hint}"
                elif len({definition.step_func for definition in matching}) > 1:
                    names = ", ".join(sorted(definition.step_func.__name__ for definition in matching))
                    yield f"{location}: ambiguous ({names}): {kind.capitalize()} {text}"

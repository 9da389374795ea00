"""Static checks of a feature file: which of its lines would not work.

In this module a ``definition`` is pytest-bdd's ``StepFunctionContext``.
"""

from __future__ import annotations

import bisect
import contextlib
import difflib
import inspect
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pytest_bdd.parser import Feature
from pytest_bdd.steps import step_function_context_registry

from fenceline.core.registry import modules
from fenceline.core.text import text_for_search
from fenceline.model.load import TopologyError
from fenceline.scenario.feature_reader import feature_text, sections_of
from fenceline.scenario.gates import Gate
from fenceline.scenario.grammar.reader import Reading, StepReader, UnreadableStep
from fenceline.scenario.grammar.tokens import Names
from fenceline.scenario.names import REPEAT, REPEAT_TAG, REQUIREMENT, REQUIREMENT_TAG, is_fenceline_step, slug
from fenceline.scenario.outline_checks import outline_problems
from fenceline.scenario.step_requirements import capability_problems, given_topology, reader_for, readings_of

if TYPE_CHECKING:
    from fenceline.scenario.context import ScenarioContext

_KEYWORDS = ("given", "when", "then", "and", "but")
#: The end of a description. Its last sentence does not begin with a keyword in lower case, as a mistyped step may.
_PROSE = re.compile(r"(?:^|[.!?:] )(?!(?:given|when|then|and|but)\b)(?:(?![.!?:] ).)*[.!?:][\"')]*$")


def step_definitions() -> list[Any]:
    """Return all step definitions that pytest-bdd knows."""
    modules("step")
    return list({id(definition): definition for definition in step_function_context_registry.values()}.values())


def read_step(context: ScenarioContext, kind: str, text: str) -> Reading:
    """Return what a step of ``kind`` (given, when or then) means in a running scenario's ``context``.

    Raises:
        FaultError: If it means no definition, or more than one.
    """
    definitions = list(filter(is_fenceline_step, step_definitions()))
    return StepReader(definitions, lambda: Names.of(context.cluster.topology)).read(kind, text)


def has_fenceline_step(path: Path) -> bool:
    """Return whether any line of the feature file is a Fenceline step."""
    definitions = [definition for definition in step_definitions() if is_fenceline_step(definition)]
    lines = text_for_search(path).splitlines()
    texts = (line.strip().partition(" ")[2].strip() for line in lines)  # without its Given, When, Then, And, But or *
    return any(definition.parser.is_matching(text) for text in texts if text for definition in definitions)


def feature_problems(path: Path, feature: Any, project_folders: Sequence[Path]) -> list[str]:
    """Return all problems that keep ``feature``, the file at ``path``, from running.

    ``project_folders`` are the project's topology folders.
    """
    definitions = step_definitions()
    problems = [
        *title_problems(path),
        *tag_problems(path, feature),
        *outline_problems(path, feature),
        *description_problems(path, feature, project_folders),
        *step_problems(path, feature, project_folders),
    ]
    return problems or list(capability_problems(path, feature, definitions, project_folders))


def title_problems(path: Path) -> Iterator[str]:
    """Yield a message for each scenario that would be hidden by another one whose title gives the same test name."""
    seen: dict[str, int] = {}
    for scenario_data in (section for section in sections_of(path) if "examples" in section):
        line = scenario_data["location"]["line"]
        first = seen.setdefault(slug(scenario_data["name"]), line)
        if first != line:
            yield f"{path}:{line}: the scenario in line {first} has the same title: {scenario_data['name']}"


def tag_problems(path: Path, feature: Feature) -> Iterator[str]:
    """Yield a message for each malformed ``@repeat(N)``, ``@req(ID)`` or ``@p95(10s)``, which would be ignored."""
    for template in feature.scenarios.values():
        owners = filter(None, (feature, template.rule, template, *template.examples))
        for tag in sorted({tag for owner in owners for tag in owner.tags}):
            if tag.lower().startswith(REPEAT) and not re.fullmatch(REPEAT_TAG, tag):
                yield f"{path}:{template.line_number}: @{tag} has no valid count; write @{REPEAT}(5): {template.name}"
            elif tag.lower().startswith(f"{REQUIREMENT}(") and not re.fullmatch(REQUIREMENT_TAG, tag):
                yield f"{path}:{template.line_number}: @{tag} needs one id; write @{REQUIREMENT}(HA-1): {template.name}"
            elif re.match(r"[pP](?:[\d.]+[(=<:-]|[5-9]\d$)", tag) and Gate.parse(tag) is None:
                yield f"{path}:{template.line_number}: @{tag} is no valid gate; write @p95(10s): {template.name}"


def description_problems(path: Path, feature: Feature, project_folders: Sequence[Path] = ()) -> Iterator[str]:
    """Yield a message for each step that Gherkin takes for a description, because its keyword or header is wrong.

    No list of mistakes is complete, so the text before a scenario's steps is accepted only if it ends like a sentence.
    """
    definitions, lines = step_definitions(), feature_text(path).split("\n")
    templates = sorted(feature.scenarios.values(), key=lambda template: template.line_number)
    for section in sections_of(path):
        start = section["location"]["line"]
        texts = list(filter(None, map(str.strip, section["description"].splitlines())))
        # Names in a step can only be read with a topology. That of the next scenario is the best guess.
        following = bisect.bisect_left(templates, start, key=lambda template: template.line_number)
        steps = templates[following].steps if following < len(templates) else []
        reader = reader_for(steps, definitions, project_folders)
        suspects = [text for text in texts if _is_meant_as_step(text, reader)]
        if texts and "children" not in section and not _PROSE.search(" ".join(texts)):
            suspects.append(texts[-1])
        for suspect in suspects[:1]:
            number = next(index + 1 for index in range(start, len(lines)) if suspect in lines[index])
            yield (
                f"{path}:{number}: this step would not run, because it is part of a description: {suspect}\n"
                '    begin it with Given, When, Then or And and a space, below a line "Scenario: TITLE". '
                "If it is no step, end it with a full stop, or make it a # comment"
            )


def _is_meant_as_step(line: str, reader: StepReader) -> bool:
    """Return whether ``line`` is a known step after something like a keyword."""
    keyword, _, text = line.partition(" ")
    word = keyword.lower().rstrip(":")
    if word == "the" or not difflib.get_close_matches(word, _KEYWORDS, cutoff=0.7):
        return False
    with contextlib.suppress(TopologyError):  # it is reported for its scenario
        return any(reader.knows(kind, text) for kind in _KEYWORDS[:3])
    return False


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
            return str(source.display)
    pattern = getattr(definition.parser, "regex", None)
    return readable_pattern(pattern.pattern) if pattern else definition.parser.name


def choices(definition: Any) -> dict[str, list[str]]:
    """Return the placeholders of a step that have a fixed set of values, such as {"WAY": ["forward", "back"]}."""
    regex = getattr(definition.parser, "regex", None)
    groups = re.findall(r"\(\?P<(\w+)>([a-z0-9 -]+(?:\|[a-z0-9 -]+)+)\)", regex.pattern if regex else "")
    return {name.upper(): values.split("|") for name, values in groups}


def step_problems(path: Path, feature: Feature, project_folders: Sequence[Path] = ()) -> Iterator[str]:
    """Yield a message for each step of ``feature`` that means no definition, or more than one."""
    definitions = step_definitions()
    for template in feature.scenarios.values():
        if not template.steps:
            yield f"{path}:{template.line_number}: no steps, so nothing that could fail: {template.name}"
        problems = [
            f"{path}:{table.line_number}: two columns have the same name, and one would be ignored: rename it"
            for table in template.examples
            if len(set(table.example_params)) < len(table.example_params)
        ]
        for row in [row for table in template.examples for row in table.as_contexts()] or [{}]:
            steps = template.render(row).steps
            reader = reader_for(steps, definitions, project_folders)
            for step in steps:
                try:
                    *_, (_, reading) = readings_of([step], reader)
                    problems += (f"{path}:{step.line_number}: {text}" for text in _unread_arguments(step, reading))
                except UnreadableStep as error:
                    problems.append(f"{path}:{step.line_number}: {error.message}")
                    if step.type == "given" and not given_topology(steps):
                        break  # without the topology's names, correct steps would look wrong too
                except TopologyError as error:
                    problems.append(f"{path}:{template.line_number}: {error}")
        yield from dict.fromkeys(problems)  # a step without placeholders is the same in every row


def _unread_arguments(step: Any, reading: Reading) -> Iterator[str]:
    """Yield a message if ``step`` has a doc string or a data table that its definition would ignore."""
    parameters = inspect.signature(reading.definition.step_func).parameters
    for name, noun in (("docstring", "doc string"), ("datatable", "data table")):
        if getattr(step, name) is not None and name not in parameters and is_fenceline_step(reading.definition):
            remedy = 'end the step with ", with"' if name == "docstring" and given_topology([step]) else "remove it"
            yield f"this step would ignore its {noun}, so {remedy}: {step.keyword} {step.name}"

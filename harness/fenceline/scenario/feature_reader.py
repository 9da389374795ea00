"""Read a feature file as its author sees it, whichever editor saved it."""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from gherkin.errors import CompositeParserException
from pytest_bdd.exceptions import GherkinParseError
from pytest_bdd.gherkin_parser import GherkinDocument, Parser
from pytest_bdd.parser import Feature, FeatureParser

from fenceline.core.errors import FencelineError
from fenceline.core.text import as_seen, with_plain_quotes
from fenceline.model.documents import read_text

#: A doc string, or a line with typographic quotes and no plain ones. Between plain quotes they are data.
_DOC_STRING_OR_QUOTED_LINE = re.compile(
    r'^[ \t]*(?P<fence>"""|```)(?s:.*?)(?:^[ \t]*(?P=fence)|\Z)|^(?P<line>(?=.*[“”„])[^"\n]*)$', re.MULTILINE
)
_TYPOGRAPHIC_FENCE = re.compile(r'^([ \t]*)[“”„"]{3}(?=\w*[ \t]*$)', re.MULTILINE)


class FeatureError(FencelineError):
    """A feature file cannot be read, or is not Gherkin."""


def feature_text(path: Path) -> str:
    """Return the text of the feature file ``path``, without what a wiki or a word processor did to it.

    Raises:
        FencelineError: If it cannot be read, is not text, or is too large.
    """
    try:
        text = read_text(path)
    except OSError as error:
        raise FeatureError(f"{path}: {error.strerror}") from None
    if text.isascii():
        return text
    text = _TYPOGRAPHIC_FENCE.sub(r'\1"""', as_seen(text))
    return _DOC_STRING_OR_QUOTED_LINE.sub(_with_plain_quotes, text)


def _with_plain_quotes(match: re.Match[str]) -> str:
    return with_plain_quotes(match[0]) if match["line"] else match[0]


def gherkin_document(path: Path) -> Any:
    """Return Gherkin's dictionaries for the feature file ``path``.

    Raises:
        FencelineError: See ``feature_text``; also if it is not Gherkin.
    """
    try:
        return _parse(feature_text(path))
    except CompositeParserException as errors:
        first = errors.errors[0]
        found = str(first).partition(", got ")[2] or str(first).partition(": ")[2]
        raise FeatureError(
            f"{path}:{first.location['line']}: this is not Gherkin: {found}\n"
            '    after one line "Feature: TITLE", each "Scenario: TITLE" has steps that begin with Given, When, Then '
            "or And and a space. Make other text a # comment"
        ) from None


@functools.lru_cache(maxsize=1)  # each check of a file asks for it
def _parse(text: str) -> Any:
    return Parser().parse(text)


def sections_of(path: Path) -> Iterator[Any]:
    """Yield Gherkin's dictionaries for the feature in ``path``, and its rules, backgrounds, scenarios and Examples.

    pytest-bdd's own objects lack the description of an Examples table.
    """
    document = gherkin_document(path)
    sections = [document["feature"]] if "feature" in document else []
    for section in sections:  # the list grows meanwhile
        yield section
        sections += [inner for child in section.get("children", ()) for inner in child.values()]
        sections += section.get("examples", ())


class _Parser(FeatureParser):
    """pytest-bdd's parser, which would otherwise open the file itself."""

    def _parse_feature_file(self) -> GherkinDocument:
        document = gherkin_document(Path(self.abs_filename))
        if "feature" not in document:
            raise FeatureError(f"{self.abs_filename}: there is no `Feature: NAME` in it")
        return GherkinDocument.from_dict(document)


def read_feature(path: Path) -> Feature:
    """Return pytest-bdd's objects for the feature file ``path``.

    Raises:
        FencelineError: See ``gherkin_document``; also if it has no feature, or a scenario begins with And.
    """
    try:
        return _Parser(str(path.parent), path.name).parse()
    except GherkinParseError as error:
        raise FeatureError(f"{path}:{error.line}: {error.message}") from None

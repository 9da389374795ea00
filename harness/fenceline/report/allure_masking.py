"""Masks the secrets in the texts that Allure gets from pytest. Those from the run folder are masked already."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import allure_commons
import yaml
from allure_commons.model2 import Attachment, TestResult, TestStepResult
from allure_commons.types import AttachmentType
from allure_commons.utils import uuid4

from fenceline.core.masking import KnownSecrets, is_secret
from fenceline.model.documents import parse_yaml
from fenceline.model.saved_secrets import secrets_in


class StepText(NamedTuple):
    """The doc string or the table of a step. It is attached when the scenario has ended, and its secrets are known."""

    step: TestStepResult
    name: str
    text: str


def all_steps(parent: TestResult | TestStepResult) -> Iterator[TestStepResult]:
    """Yield the steps of ``parent`` at every depth."""
    for step in parent.steps:
        yield step
        yield from all_steps(step)


def mask_result(result: TestResult, texts: Sequence[StepText], known: KnownSecrets) -> None:
    """Mask ``result`` in place, and attach the masked ``texts``. ``known`` are the secrets of its run, and stay."""
    secrets, steps = KnownSecrets(known.values, known.public), list(all_steps(result))
    # The run does not know the secrets of a step that it never reached, or of a topology that it refused.
    for each in texts:
        with suppress(yaml.YAMLError, ValueError, RecursionError):
            if isinstance(settings := parse_yaml(each.text), dict):
                secrets.add(secrets_in(settings).values)
        secrets.learn_and_remove(each.text)
    for step in steps:
        secrets.learn_and_remove(step.name)
    # The excluded parameters are Fenceline's own.
    values = [(each, each.value.strip("'\"")) for each in result.parameters if not each.excluded]
    secrets.add(value for parameter, value in values if is_secret(parameter.name, value))

    for each in texts:
        source = f"{uuid4()}-attachment.txt"
        body = secrets.remove_from_file(each.text)
        allure_commons.plugin_manager.hook.report_attached_data(body=body, file_name=source)
        each.step.attachments.append(Attachment(each.name, source, AttachmentType.TEXT.mime_type))
    for step in steps:
        step.name = secrets.remove_from_file(step.name)
    details = [each.statusDetails for each in (result, *steps) if each.statusDetails]
    for detail in details:
        detail.message, detail.trace = secrets.remove(detail.message or ""), secrets.remove(detail.trace or "")
    for parameter, value in values:
        shown = secrets.remove_from_file(value)
        parameter.value = parameter.value.replace(value, shown)
        result.name = result.name.replace(value, shown)  # which may have an Examples row
        for detail in details:
            detail.trace = detail.trace.replace(value, shown)  # a traceback has the row in the test's id
    result.name = secrets.remove_from_title(result.name)
    result.description = result.description and secrets.remove_from_title(result.description)
    for label in result.labels:
        label.value = secrets.remove_from_title(str(label.value))

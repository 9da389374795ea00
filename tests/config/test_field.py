"""Adoption of configurations from the field. Each is a folder with an expected.yaml, which has these keys:

- ``findings``: the locations of all expected diagnostics.
- ``says``: (location, disposition, phrase) entries.
- ``topology``: {dotted path: value}.
- ``made``: {generated file: phrases in it}.
- ``refused``: phrases in the error message, if adoption must fail.
"""

import re

import pytest
import yaml

from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.tool_readers import refusals, verification_errors
from fenceline.core.errors import FencelineError
from fenceline.core.masking import Secrets
from tests.config.clusters import CASES
from tests.config.field_helpers import FIELD, input_files
from tests.config.source.tools_helpers import TOOLS, in_image

pytestmark = pytest.mark.integration

NAMES = sorted(path.name for path in FIELD.iterdir())
PROJECTS = {}


def project(folder):
    if folder not in PROJECTS:
        PROJECTS[folder] = make_project(input_files(folder))
    return PROJECTS[folder]


def value_at(value, path):
    for key in path.split("."):
        value = value[int(key)] if key.isdigit() else value[key] if isinstance(value, dict) else getattr(value, key)
    return list(value) if isinstance(value, tuple) else value


@pytest.mark.parametrize("name", NAMES)
def test_adoption_matches_expected_yaml(name):
    expected = yaml.safe_load((FIELD / name / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError) as refused:
            make_project(input_files(FIELD / name))
        text = "\n".join([refused.value.message, refused.value.detail or ""])
        assert [phrase for phrase in expected["refused"] if phrase not in text] == []
        return
    adopted = project(FIELD / name)
    reported = [list(diagnostic.locations) for diagnostic in adopted.diagnostics if not diagnostic.is_note]
    assert len(reported) == len(expected["findings"]), reported
    for locations in expected["findings"]:
        assert any(set(locations) <= set(diagnostic) for diagnostic in reported), (locations, reported)
    for path, value in expected.get("topology", {}).items():
        assert value_at(adopted.topology, path) == value, path
    for location, kind, expected_text in expected.get("says", ()):
        assert any(
            actual_location == location and expected_text in text
            for actual_location, text in adopted.dispositions.all(kind)
        ), (location, expected_text)
    for path, parts in expected.get("made", {}).items():
        assert [part for part in parts if part not in adopted.files[path][0]] == []


ADOPTABLE = [
    path
    for path in (*sorted(CASES.iterdir()), *sorted(FIELD.iterdir()))
    if "refused" not in yaml.safe_load((path / "expected.yaml").read_text())
]


@pytest.mark.parametrize("folder", ADOPTABLE, ids=lambda path: path.name)
def test_every_line_has_a_disposition_and_no_secret_leaks(folder):
    adopted = project(folder)
    for file in adopted.config.files:
        lines = [number for number, text in enumerate(file.source.text.splitlines(), 1) if text.strip()]
        assert [number for number, *_ in adopted.dispositions.lines(file)] == lines
    page = adopted.files["config/.fenceline/adoption.md"][0]
    assert all(f"### {file.name}" in page for file in adopted.config.files)
    assert all(text in page for _, text in adopted.dispositions.all("left out") if "..." not in text)
    originals = [(path, text) for path, (text, _) in adopted.files.items() if re.match(r"config/[^.]", path)]
    hidden = {value for value in Secrets(originals).values if len(value) > 7}
    assert {
        (path, secret)
        for path, (text, _) in adopted.files.items()
        if path not in dict(originals)
        for secret in hidden
        if secret in text
    } == set()


OLD_STACKS = ("heartbeat", "keepalived", "rhcs", "hb-", "ka-", "cman-")


@in_image
@pytest.mark.parametrize(
    "folder",
    [path for path in ADOPTABLE if not any(stack in path.name for stack in OLD_STACKS)],
    ids=lambda path: path.name,
)
def test_crm_verify_accepts_the_generated_cib(folder):
    adopted = project(folder)
    files = {
        name: adopted.files[path][0]
        for name in ("cib.xml", "corosync.conf")
        if (path := f"adopted/{name}") in adopted.files
    }
    assert refusals(TOOLS, files) == {}
    errors = verification_errors(TOOLS, Source("x", ""), adopted.config.cib.as_written, files["cib.xml"])
    allowed = ("STONITH", "stonith", "fencing", "CLOUD")
    assert [message for _, message in errors if not any(phrase in message for phrase in allowed)] == []

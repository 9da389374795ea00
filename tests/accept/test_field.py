"""Clusters of the field, each a folder with what is right in expected.yaml: the ``findings`` and no others, what is
said of a line (``says``: place, kind, words), ``topology`` {path: value}, what is in a file that is ``made``; or words
of how it is ``refused``."""

from pathlib import Path

import pytest
import yaml

from fenceline.config.source.input_files import classify_sources
from fenceline.config.source.tool_readers import verification_errors
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source, read_source
from fenceline.core.errors import FencelineError
from fenceline.core.masking import Secrets
from tests.accept.clusters import CASES
from tests.accept.test_tools import TOOLS, in_image

FIELD = Path(__file__).parent / "field"
NAMES = sorted(path.name for path in FIELD.iterdir())
MADE = {}


def handed(folder):
    return classify_sources([Source(str(path.relative_to(folder)), read_source(str(path)).text)
                       for path in sorted(folder.rglob("*")) if path.is_file() and path.name != "expected.yaml"])


def project(folder):
    if folder not in MADE:
        MADE[folder] = make_project(handed(folder))
    return MADE[folder]


def at(found, path):
    for word in path.split("."):
        found = found[int(word)] if word.isdigit() else found[word] if isinstance(found, dict) else getattr(found, word)
    return list(found) if isinstance(found, tuple) else found


@pytest.mark.parametrize("name", NAMES)
def test_what_a_cluster_hides_is_found_and_nothing_else_and_what_it_says_is_kept(name):
    expected = yaml.safe_load((FIELD / name / "expected.yaml").read_text())
    if "refused" in expected:
        with pytest.raises(FencelineError) as refused:
            make_project(handed(FIELD / name))
        text = "\n".join([refused.value.message, refused.value.detail or ""])
        assert [word for word in expected["refused"] if word not in text] == []
        return
    made = project(FIELD / name)
    told = [list(one.locations) for one in made.diagnostics if not one.is_note]
    assert len(told) == len(expected["findings"]), told
    for places in expected["findings"]:
        assert any(set(places) <= set(one) for one in told), (places, told)
    for path, value in expected.get("topology", {}).items():
        assert at(made.topology, path) == value, path
    for place, kind, words in expected.get("says", ()):
        assert any(where == place and words in text for where, text in made.dispositions.all(kind)), (place, words)
    for path, parts in expected.get("made", {}).items():
        assert [part for part in parts if part not in made.files[path][0]] == []


EVERY = [path for path in (*sorted(CASES.iterdir()), *sorted(FIELD.iterdir()))
         if "refused" not in yaml.safe_load((path / "expected.yaml").read_text())]


@pytest.mark.parametrize("folder", EVERY, ids=lambda path: path.name)
def test_every_line_can_be_looked_up_and_no_password_is_in_what_is_made(folder):
    made = project(folder)
    for one in made.config.files:
        lines = [number for number, text in enumerate(one.source.text.splitlines(), 1) if text.strip()]
        assert [number for number, *_ in made.dispositions.lines(one)] == lines
    page = made.files["adoption.md"][0]
    assert all(f"### {one.name}" in page for one in made.config.files)
    assert all(text in page for _, text in made.dispositions.all("left out") if "..." not in text)
    originals = [(path, text) for path, (text, _) in made.files.items() if path.startswith("config/")]
    hidden = {value for value in Secrets(originals).values if len(value) > 7}
    assert {(path, word) for path, (text, _) in made.files.items() if not path.startswith("config/")
            for word in hidden if word in text} == set()


OLD_STACKS = ("heartbeat", "keepalived", "rhcs", "hb-", "ka-", "cman-")


@in_image
@pytest.mark.parametrize("folder", [path for path in EVERY if not any(word in path.name for word in OLD_STACKS)],
                         ids=lambda path: path.name)
def test_pacemaker_itself_has_nothing_against_the_cib_that_is_run(folder):
    made = project(folder)
    told = verification_errors(TOOLS, Source("x", ""), made.config.cib.as_written, made.files["adopted/cib.xml"][0],
                    made.files.get("adopted/corosync.conf", ("", 0))[0])
    allowed = ("STONITH", "stonith", "fencing", "CLOUD")
    assert [words for _, words in told if not any(word in words for word in allowed)] == []

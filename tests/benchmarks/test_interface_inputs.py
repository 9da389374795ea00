"""The generated inputs must make the commands do their real work."""

from random import Random

from benchmarks import interface_inputs as inputs
from fenceline.config.lint.pacemaker.constraints.needed_resources import dependencies
from fenceline.config.source.input_files import read_input_files
from fenceline.config.source.source_config import read_source_config
from fenceline.judge import judge, load_run
from fenceline.model.verdict import Verdict
from fenceline.report import history
from fenceline.report.overview import overview


def test_each_failover_of_the_run_is_an_incident(tmp_path):
    inputs.failovers(tmp_path, 3, Random(1))
    judgement = judge(*load_run(tmp_path / inputs.RUN))
    assert (judgement.verdict, len(judgement.incidents)) == (Verdict.PASS, 3)


def test_the_history_has_several_builds_of_each_scenario(tmp_path):
    inputs.history_rows(tmp_path, 600, Random(1))
    rows = overview(history.load(tmp_path / "reports" / history.NAME)).rows
    assert [(len(row.points), row.regression) for row in rows] == [(3, None)] * 50


def test_each_resource_needs_only_its_own_group(tmp_path):
    """A mount point such as /srv/node/1 is a prefix of /srv/node/10."""
    inputs.resource_groups(tmp_path, 120, Random(1))
    cib = read_source_config(read_input_files([str(tmp_path / "cib.xml")])).require_cib
    expected = [pair for number in range(120) for pair in (f"fs{number} vg{number}", f"app{number} fs{number}")]
    assert [f"{resource.id} {needed.id}" for resource, needed in dependencies(cib)] == expected

"""The plugin in other people's projects: their options, their features, their topologies."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import textwrap
from collections import Counter
from pathlib import Path

import pytest

from fenceline.model.load import TOPOLOGY_DIR

pytestmark = pytest.mark.integration

OURS = """
    Feature: Ours
      Scenario: A cut
        Given the topology "{topology}" is up and "web" is answering
        When the power of the active node is cut
        Then nobody is fenced
"""
THEIRS = """
    Feature: Theirs
      Scenario: Cucumbers
        Given there are 5 cucumbers
        When I eat 3 of them
        Then I am full
"""
THEIR_TESTS = """
    from pytest_bdd import given, scenarios, then, when
    scenarios("theirs.feature")
    @given("there are 5 cucumbers")
    def there(): pass
    @when("I eat 3 of them")
    def eat(): pass
    @then("I am full")
    def full(): pass
"""


@pytest.fixture
def project(tmp_path):
    """Writes files into a project of its own and runs pytest there, with whatever plugins are installed."""

    def write(**files: str) -> None:
        for name, text in files.items():
            path = tmp_path / name.replace("__", "/").replace("_dot_", ".")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(textwrap.dedent(text).lstrip())

    def run(*options: str, cwd: Path = tmp_path) -> subprocess.CompletedProcess:
        environment = {key: value for key, value in os.environ.items() if key != "PYTEST_ADDOPTS"}
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", *options],
            cwd=cwd,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=600,
            check=False,
        )

    run.write, run.folder = write, tmp_path
    return run


def test_other_features_are_not_collected(project):
    project.write(theirs_dot_feature=THEIRS, test_theirs_dot_py=THEIR_TESTS)
    done = project("--runxfail")
    assert done.returncode == 0 and "1 passed" in done.stdout, done.stdout
    project.write(ours_dot_feature=OURS.format(topology="web-iscsi"))
    done = project("--collect-only")
    assert "ours.feature::test_a_cut" in done.stdout and "test_theirs.py::test_cucumbers" in done.stdout, done.stdout
    assert "2 tests collected" in done.stdout


def test_heavy_modules_are_not_imported_without_features(project):
    project.write(
        test_own_dot_py="""
        import sys
        def test_own():
            assert not {"pydantic", "yaml", "paramiko", "scapy"} & sys.modules.keys()
    """
    )
    done = project()
    assert done.returncode == 0, done.stdout


def test_a_broken_foreign_feature_is_not_reported(project):
    project.write(
        theirs_dot_feature="Feature: T\n  Scenario: S\n    Given rain\n    Whenever it rains\n",
        test_own_dot_py="def test_own(): pass\n",
    )
    done = project()
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize(
    ("text", "expected"),
    [("", "there is no `Feature: NAME` in it"), (THEIRS, "unknown step: Given")],
    ids=["empty", "unknown"],
)
def test_a_feature_named_on_the_command_line_is_always_reported(project, text, expected):
    project.write(own_dot_feature=text)
    assert f"own.feature{':3' if text else ''}: {expected}" in project("own.feature", "--collect-only").stdout


def test_every_feature_in_a_feature_folder_is_collected(project):
    lost = OURS.replace("the topology", "a topology").replace("the power", "power").replace("nobody", "no one")
    project.write(features__lost_dot_feature=lost, pytest_dot_ini="[pytest]\nfenceline_features = features\n")
    done = project("--collect-only")
    assert done.returncode == 2
    assert "lost.feature:3: unknown step: Given a topology" in done.stdout, done.stdout


def test_steps_use_no_fixture_name_that_a_project_may_have(project):
    """The project has its own fixture ``context`` and uses it in a Fenceline feature."""
    project.write(
        ours_dot_feature=OURS.format(topology="web-iscsi"),
        conftest_dot_py="""
        import pytest
        @pytest.fixture
        def context(): raise RuntimeError("the project's own")
        @pytest.fixture
        def fenceline_context():
            class Scene:
                def __getattr__(self, name): raise KeyboardInterrupt(f"asked for {name}")
            return Scene()
    """,
    )
    done = project("--fenceline-driver=uml")
    assert "asked for bring_up" in done.stdout and "the project's own" not in done.stdout, done.stdout


# -- options ---------------------------------------------------------------------------------------------------

OTHER = """
    def pytest_addoption(parser):
        parser.addoption("--driver", help="of a browser")
        parser.addoption("--rebuild", action="store_true", help="of the house")
"""
PRINT_OPTIONS = """
    import pytest
    def pytest_configure(config):
        names = ("driver", "rebuild", "repeat", "fenceline_driver", "fenceline_repeat", "fenceline_rebuild")
        print({name: config.getoption(name, "none") for name in names})
        pytest.exit("enough", 0)
"""


@pytest.mark.parametrize("where", ["plugin", "conftest"])
def test_taken_short_options_are_left_alone(project, where):
    project.write(other_dot_py=OTHER, asks_dot_py=PRINT_OPTIONS)
    if where == "conftest":
        project.write(conftest_dot_py=OTHER)
    plugins = ["-p", "other"] if where == "plugin" else []
    done = project(
        "-s", *plugins, "-p", "asks", "--driver", "firefox", "--fenceline-driver=uml", "--rebuild", "--repeat", "3"
    )
    assert done.returncode == 0, done.stdout
    assert (
        "{'driver': 'firefox', 'rebuild': True, 'repeat': 'none', 'fenceline_driver': 'uml', "
        "'fenceline_repeat': 3, 'fenceline_rebuild': False}"
    ) in done.stdout


def test_free_short_options_are_added(project):
    project.write(asks_dot_py=PRINT_OPTIONS)
    done = project("-s", "-p", "asks", "--driver=libvirt", "--repeat", "3")
    assert "'fenceline_driver': 'libvirt', 'fenceline_repeat': 3" in done.stdout, done.stdout
    done = project("-s", "-p", "asks")
    assert "'fenceline_driver': 'auto', 'fenceline_repeat': None" in done.stdout, done.stdout
    assert "short for --fenceline-repeat" in project("--help").stdout


def test_a_wrong_driver_is_refused_by_either_name(project):
    for name in ("--driver", "--fenceline-driver"):
        done = project(f"{name}=vmware")
        assert done.returncode == 4 and "invalid choice: 'vmware'" in done.stdout, done.stdout


# -- topologies ------------------------------------------------------------------------------------------------


def renamed_topology(name: str) -> str:
    return (TOPOLOGY_DIR / "web-iscsi.yaml").read_text().replace("name: web-iscsi", f"name: {name}")


def test_the_projects_own_topologies_come_first_then_the_shipped(project):
    hidden = renamed_topology("web-iscsi").replace("  web:", "  shop:")
    project.write(
        topologies__mine_dot_yaml=renamed_topology("mine"),
        a_dot_feature=OURS.format(topology="mine"),
        b_dot_feature=OURS.format(topology="web-iscsi-3").replace('"web"', '"webservice"'),
    )
    done = project("--collect-only")
    assert "2 tests collected" in done.stdout, done.stdout
    project.write(topologies__web_iscsi_dot_yaml="")
    (project.folder / "topologies" / "web-iscsi.yaml").write_text(hidden)
    project.write(c_dot_feature=OURS.format(topology="web-iscsi"))
    done = project("--collect-only", "c.feature")
    assert "the topology 'web-iscsi' has no service 'web'; it has shop" in done.stdout, done.stdout


def test_other_folders_may_be_named_and_errors_name_every_place(project):
    project.write(
        clusters__mine_dot_yaml=renamed_topology("mine"),
        a_dot_feature=OURS.format(topology="mine"),
        more__b_dot_feature=OURS.format(topology="nonsense"),
        pytest_dot_ini="[pytest]\nfenceline_topologies = clusters spare\n",
    )
    done = project("--collect-only", cwd=project.folder / "more")
    assert done.returncode == 2
    output = " ".join(done.stdout.split())
    assert (
        f"no topology 'nonsense': neither a file nor in {project.folder}/clusters (there: mine), nor in "
        f"{project.folder}/spare (there: none), nor in the shipped {TOPOLOGY_DIR} (there: " in output
    ), done.stdout
    done = project("--collect-only", "a.feature")
    assert "1 test collected" in done.stdout, done.stdout


# -- neighbours ------------------------------------------------------------------------------------------------

SHARED_STEP = THEIRS.replace("there are 5 cucumbers", "the cluster is healthy")
SHARED_STEP_TESTS = THEIR_TESTS.replace("there are 5 cucumbers", "the cluster is healthy")


def without_times(output: str) -> str:
    return re.sub(r"(?m) in [\d.]+s|^plugins: .*|=+", "", output)


@pytest.mark.parametrize("options", [("-v",), ("-v", "-n1"), ("--alluredir=results",)])
def test_a_project_with_one_of_our_steps_and_tags_runs_as_without_fenceline(project, options):
    project.write(
        theirs_dot_feature=SHARED_STEP.replace("      Scenario:", "      @repeat(3)\n      Scenario:"),
        test_theirs_dot_py=SHARED_STEP_TESTS,
        conftest_dot_py="""
        import sys
        def pytest_bdd_apply_tag(tag):
            print("own tag:", tag, file=sys.__stderr__)
            return True
        def pytest_sessionfinish():
            assert not {"pydantic", "paramiko", "fenceline.steps"} & sys.modules.keys()
        """,
    )
    ours, plain = (project("-s", *options, *plugins) for plugins in ((), ("-p", "no:fenceline")))
    assert ours.returncode == 0 and "1 passed" in ours.stdout and "own tag: repeat(3)" in ours.stdout, ours.stdout
    assert without_times(ours.stdout) == without_times(plain.stdout)
    assert not (project.folder / "reports").exists()


@pytest.mark.parametrize("step", ['the topology "ring" is up', 'the topology "count" is up and "spout" is running'])
def test_a_step_that_resembles_our_first_does_not_load_fenceline(project, step):
    project.write(
        theirs_dot_feature=THEIRS.replace("there are 5 cucumbers", step),
        test_theirs_dot_py=THEIR_TESTS.replace('"there are 5 cucumbers"', repr(step)),
        conftest_dot_py="import sys\ndef pytest_sessionfinish(): assert 'pydantic' not in sys.modules",
    )
    done = project()
    assert done.returncode == 0 and "1 passed" in done.stdout, done.stdout


@pytest.mark.xfail(strict=True, reason="while nothing binds it, the step cannot be told from a mistyped one of ours")
def test_a_step_that_resembles_our_first_is_left_alone_if_its_module_is_ignored(project):
    step = 'the topology "count" is up and "spout" is running'
    project.write(
        theirs_dot_feature=THEIRS.replace("there are 5 cucumbers", step),
        test_theirs_dot_py=THEIR_TESTS.replace('"there are 5 cucumbers"', repr(step)),
        test_own_dot_py="def test_own(): pass\n",
    )
    assert project("--ignore=test_theirs.py").returncode == 0


def test_another_project_gets_no_step_as_a_fixture(project):
    project.write(theirs_dot_feature=SHARED_STEP, test_theirs_dot_py=SHARED_STEP_TESTS)
    listed = project("--fixtures", "-v").stdout
    assert re.findall(r"(?m)^(\S+).* -- .*fenceline/", listed) == ["fenceline_pool", "fenceline_context", "fenceline"]


def test_the_workers_of_another_project_stay_out_of_a_user_namespace(project):
    project.write(test_own_dot_py="import os\ndef test_own(): assert os.getuid() == 1000\n")
    user = ["unshare", "--user", "--map-user=1000", "--map-group=1000"]
    done = subprocess.run(
        [*user, sys.executable, "-m", "pytest", "-n1"], cwd=project.folder, capture_output=True, text=True, timeout=120
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_later_conftest_may_add_one_of_our_short_options(project):
    project.write(a__b__conftest_dot_py=OTHER, a__b__test_own_dot_py="def test_own(): pass\n")
    done = project()
    assert done.returncode == 0, done.stdout


def test_another_suite_keeps_its_features_beside_ours(project):
    project.write(
        theirs_dot_feature=SHARED_STEP,
        test_theirs_dot_py=SHARED_STEP_TESTS,
        ours_dot_feature=OURS.format(topology="web-iscsi"),
    )
    done = project("--collect-only")
    assert done.returncode == 0 and "2 tests collected" in done.stdout, done.stdout
    assert "1 passed" in project("-k", "cucumbers").stdout


# -- files that must not vanish --------------------------------------------------------------------------------


def test_a_feature_beside_ours_that_nothing_else_runs_is_not_skipped(project):
    ours = OURS.format(topology="web-iscsi")
    project.write(ours_dot_feature=ours, lost_dot_feature=re.sub("Given .*", "Given our cluster", ours))
    done = project("--collect-only")
    assert done.returncode == 2 and "lost.feature:3: unknown step: Given our cluster" in done.stdout, done.stdout
    assert project("--collect-only", "ours.feature").returncode == 0


def test_a_mistyped_first_step_is_refused_in_a_project_without_settings(project):
    project.write(a_dot_feature=OURS.format(topology="web-iscsi").replace("topology", "toplogy"))
    done = project("--collect-only")
    assert done.returncode == 2 and "a.feature:3: unknown step" in done.stdout, done.stdout


def test_a_folder_of_features_may_be_called_dist(project):
    ours = OURS.format(topology="web-iscsi")
    project.write(features__dist__a_dot_feature=ours, build__features__a_dot_feature=ours)
    assert "features/dist/a.feature::test_a_cut\n\n1 test collected" in project("--collect-only").stdout
    assert "no tests collected" in project("--collect-only", "--ignore=features/dist").stdout


def test_a_refusal_quotes_no_password(project):
    ours = OURS.format(topology="web-iscsi")
    override = 'answering, with\n        """\n        %s\n        """'
    mistakes = [
        ours + '        When the command "mysql -pZs1secret -e x" is run on node rs-03',
        ours + '        Wen the command "mysql -pZs2secret -e x" is run on the standby',
        ours + '        When the command "sshpass -p Zs3secret ssh x" is run on teh standbye',
        ours.replace("answering", override % "fencing: {extra: {ipmi: {passwd: Zs4secret}}"),
        ours.replace("answering", override % "fencing: {password: *Zs5secret}"),
        ours.replace("answering", override % "fencing: {password: !Zs6secret }"),
        ours.replace("answering", override % "fencing: {password:Zs7secret}"),
        ours.replace("answering", override % "fencing: {extra: {ipmi: {passwd Zs8secret}}}"),
        ours.replace("answering", override % "fencing: {extra: {ipmi: {passwd: a,Zs9secret}}}"),
        ours.replace("answering", override % "stack: {token: soon}"),
    ]
    project.write(**{f"a{number}_dot_feature": text for number, text in enumerate(mistakes)})
    done = project("--junitxml=junit.xml")
    assert f"{len(mistakes)} errors" in done.stdout and "a space after the colon" in done.stdout, done.stdout
    assert "stack.token: 'soon' is not a duration" in done.stdout
    assert not re.findall(r"Zs\dsecret", done.stdout + (project.folder / "junit.xml").read_text())


def test_features_are_collected_however_they_were_saved(project):
    text = textwrap.dedent(OURS.format(topology="web-iscsi")) + "# Müller\n"
    encodings = {"a.feature": "cp1252", "b.feature": "utf-16", "c.feature": "utf-8-sig", "d.FEATURE": "utf-8"}
    for name, encoding in encodings.items():
        (project.folder / name).write_bytes(text.encode(encoding))
    done = project("--collect-only")
    assert "4 tests collected" in done.stdout, done.stdout
    (project.folder / "e.feature.txt").write_text(text)
    done = project("--collect-only")
    assert done.returncode == 2 and "e.feature.txt: its scenarios would not run" in done.stdout, done.stdout


def test_each_examples_table_is_repeated_as_its_tags_say(project):
    project.write(
        a_dot_feature="""
        Feature: Gates
          @repeat(3)
          Scenario Outline: Gated
            Given the topology "web-iscsi" is up and "web" is answering
            When the power of the active node is cut
            Then "web" relocates to the standby within <n> seconds

            @p95(1s)
            Examples:
              | n  |
              | 60 |

            @repeat(2) @control
            Examples:
              | n  |
              | 70 |
              | 80 |

            Examples:
              | n  |
              | 90 |
        """
    )

    def runs(*options):
        done = project("--collect-only", "--strict-markers", *options)
        return Counter(re.findall(r"::test_gated\[(\d+)-\d+\]", done.stdout)) or done.stdout

    assert runs() == {"60": 20, "70": 2, "80": 2, "90": 3}
    assert runs("--repeat=4") == {"60": 20, "70": 4, "80": 4, "90": 4}
    assert runs("-m", "percentile_gate or control") == {"60": 20, "70": 2, "80": 2}

"""The stub agent takes the behaviour that it models from the parameters that Pacemaker passes."""

import subprocess

import pytest

from fenceline.config.adopt.stubs import AGENT, TABLE_PATH, Stub


@pytest.fixture
def agent(tmp_path):
    """A function that runs an action of the resource ``db``, and returns its output and its calls of Pacemaker."""
    (tmp_path / "table").write_text(f"{Stub('db', 0).line}\n")
    script = AGENT.replace(TABLE_PATH, "table").replace("/run/", "./").replace("/var/lib/fenceline", ".")
    tools = "".join(f'{tool}() {{ echo {tool} "$@"; }}\n' for tool in ("crm_master", "crm_attribute", "crm_node"))

    def run(kind, action, **parameters):
        environment = {"OCF_RESOURCE_INSTANCE": "db", "OCF_RESOURCE_TYPE": kind}
        environment |= {f"OCF_RESKEY_{name}": value for name, value in parameters.items()}
        command = ["/bin/sh", "-c", tools + script, kind, action]
        result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=60)
        return result.stdout + result.stderr

    return run


@pytest.mark.parametrize(("value", "is_true"), [("true", True), ("Yes", True), ("false", False), ("", False)])
def test_hana_registers_and_takes_over_as_the_cib_says(agent, tmp_path, value, is_true):
    (tmp_path / "fenceline-standin-db.promoted").touch()
    assert ("-v 5" in agent("SAPHana", "monitor", PREFER_SITE_TAKEOVER=value)) == is_true
    (tmp_path / "was-primary-db").touch()
    assert ("by hand" in agent("SAPHana", "start", CRM_meta_promoted_max="1", AUTOMATED_REGISTER=value)) != is_true


@pytest.mark.parametrize(
    ("kind", "parameters", "attribute"),
    [
        ("SAPInstance", {"IS_ERS": "true", "InstanceName": "T01_ERS10_host"}, "runs_ers_T01"),
        ("SAPInstance", {"InstanceName": "T01_ASCS00_host"}, ""),
        ("ethmonitor", {"interface": "eth1"}, "ethmonitor-eth1"),
        ("ethmonitor", {"interface": "eth1", "name": "link"}, "link"),
    ],
)
def test_the_node_attribute_follows_the_cib(agent, kind, parameters, attribute):
    assert agent(kind, "start", **parameters) == (attribute and f"crm_attribute -l reboot -n {attribute} -v 1\n")

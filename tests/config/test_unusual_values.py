"""Unusual values and spellings mean to ``lint`` and ``adopt`` what they mean to the cluster software."""

import re

import pytest

from fenceline.cli import main
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError
from tests.config.clusters import CMAN, COROSYNC, CRM, KEEPALIVED, diagnose

CLUSTER_CONF = """\
<cluster name="pair" config_version="1">
<cman two_node="1" expected_votes="1"/>
<clusternodes>
  <clusternode name="one" nodeid="1"><fence><method name="m">{one}</method></fence></clusternode>
  <clusternode name="two" nodeid="2"><fence><method name="m">{two}</method></fence></clusternode>
</clusternodes>
<fencedevices>
  <fencedevice name="one" agent="fence_ipmilan" ipaddr="192.0.2.11" login="u" passwd="example"/>
  <fencedevice name="two" agent="fence_ipmilan" ipaddr="192.0.2.12" login="u" passwd="example"/>
</fencedevices>
<rm>
  <failoverdomains><failoverdomain name="d" ordered="1" restricted="1">
    <failoverdomainnode name="one" priority="1"/><failoverdomainnode name="two" priority="{priority}"/>
  </failoverdomain></failoverdomains>
  <service name="web" domain="{domain}"><ip address="198.51.100.50/24"/><apache name="site"/></service>
</rm>
</cluster>
"""


def adopt(files, **options):
    return make_project(classify_sources([Source(name, text) for name, text in files.items()]), **options)


def cman(one=("",), two=("",), priority=2, domain="d"):
    """Adopt two nodes. ``one`` and ``two`` have the attributes of each ``<device>`` of that node."""
    devices = {
        node: "".join(f'<device name="{node}" {attributes}/>' for attributes in uses)
        for node, uses in {"one": one, "two": two}.items()
    }
    return adopt({"cluster.conf": CLUSTER_CONF.format(**devices, priority=priority, domain=domain)})


def crm(old, new):
    assert old in CRM + COROSYNC
    return {"crm.txt": CRM.replace(old, new), "corosync.conf": COROSYNC.replace(old, new)}


def rule_ids(files):
    return {rule for diagnostic in diagnose(files) for rule in diagnostic.rule_ids}


@pytest.mark.parametrize(
    ("uses", "action"),
    [(['action="off"'], "off"), (['option="Off"'], "off"), (['action="off"', 'action="on"'], "reboot")],
)
def test_the_action_of_a_cman_fence_method_is_kept(uses, action):
    project = cman(uses, uses)
    assert project.topology.fencing.action == action
    assert ('name="stonith-action" value="off"' in project.files["adopted/cib.xml"][0]) == (action == "off")


@pytest.mark.parametrize(("use", "text"), [('action="off"', "fenced by off"), ('power_wait="9"', "power_wait=9")])
def test_a_setting_of_a_cman_fence_method_that_is_not_kept_is_named(use, text):
    assert text in dict(cman(two=[use]).dispositions.all("left out"))["cluster.conf:5"]


@pytest.mark.parametrize(("priority", "order"), [(100, ["one", "two"]), (101, ["two", "one"]), (200, ["two", "one"])])
def test_a_domain_priority_out_of_range_ranks_first_as_in_rgmanager(priority, order):
    project = cman(priority=priority)
    assert list(project.topology.preferred_nodes("web")) == order
    assert not re.search(r'score="[-0]', project.files["adopted/cib.xml"][0])


def test_the_case_of_a_domain_name_is_ignored():
    assert cman(domain="D").files["adopted/cib.xml"] == cman().files["adopted/cib.xml"]


def test_both_manual_fence_agents_get_the_same_diagnostics():
    for files in ({"cluster.conf": CMAN}, crm("", "")):
        manual, acknowledged = (
            rule_ids({name: re.sub(r"(?<=[:\"])fence_\w+", agent, text) for name, text in files.items()})
            for agent in ("fence_manual", "fence_ack_manual")
        )
        assert manual and manual == acknowledged


@pytest.mark.parametrize("timeout", ["0", "0s", "0sec", "0msec", "0hr", "0S", "PT0S"])
def test_a_failure_timeout_of_zero_in_any_unit_never_expires(timeout):
    assert "threshold-without-expiry" in rule_ids(crm("=300s", f"={timeout}"))


@pytest.mark.parametrize(
    ("budget", "severity", "text"), [(None, "warning", "real servers"), ("45s", "error", "the budget is 45 s")]
)
def test_a_slow_storage_monitor_is_an_error_only_against_a_required_budget(budget, severity, text):
    project = adopt(crm("interval=30s", "interval=60s"), explicit_budget=budget)
    (diagnostic,) = (each for each in project.diagnostics if each.rule == "slow-monitor")
    assert diagnostic.severity == severity and text in diagnostic.message


@pytest.mark.parametrize(
    "files",
    [
        crm("stonith:fence_ipmilan", "stonith:fence_apc params port=²"),
        crm("location home g 50: one", 'location cli-ban-g g rule -inf: date lt "2020-13-45 00:00:00"'),
        {"keepalived.conf": KEEPALIVED.replace("weight -60", "weight --60")},
        {"keepalived.conf": KEEPALIVED + "vrrp_track_process p {\n process\n}\n"},
    ],
)
def test_an_invalid_value_does_not_prevent_the_adoption(files):
    assert adopt(files).topology.services


@pytest.mark.parametrize("command", ["lint", "adopt"])
@pytest.mark.parametrize("number", ["9" * 5000, "²"], ids=["huge", "superscript"])
def test_an_unusable_number_is_reported_with_its_line(command, number, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "keepalived.conf").write_text(re.sub(r"priority \d+", f"priority {number}", KEEPALIVED))
    main([command, "keepalived.conf"])
    assert re.search(r"keepalived.conf:10: ", "".join(capsys.readouterr()))


@pytest.mark.parametrize("agent", ['class="ocf" provider="heartbeat"', 'class="systemd"'])
def test_a_resource_without_a_type_is_refused(agent):
    with pytest.raises(FencelineError, match=r"crm.txt:\d+: .*no type"):
        adopt(crm("location home g 50: one", f'xml <primitive id="x" {agent}/>'))

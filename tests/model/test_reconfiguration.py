"""A variation of the user's own cluster becomes a diff of their file or a command, and a value to read back."""

import json
from pathlib import Path

import pytest
import yaml

from fenceline.bring_up.topology_secrets import topology_secrets
from fenceline.chaos.experiment import settings_diff
from fenceline.config.source.tools import find_tools
from fenceline.model.installation.reconfiguration import configurations, reconfiguration
from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_with_overrides
from fenceline.model.saved_secrets import hide, masked, reveal
from fenceline.model.setting_paths import merged
from fenceline.model.variation import varied_changes
from fenceline.stacks.pacemaker.cib_settings import CibSettings

COROSYNC = "totem {\n\tversion: 2\n\ttoken: 10000\n}\nquorum {\n\tprovider: corosync_votequorum\n\ttwo_node: 1\n}\n"
CIB = """<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
  <nvpair id="o1" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="rs-01"/><node id="2" uname="rs-02"/></nodes>
<resources>
  <primitive id="f1" class="stonith" type="fence_ipmilan"><instance_attributes id="f1a">
    <nvpair id="f1i" name="ip" value="192.0.2.1"/><nvpair id="f1h" name="pcmk_host_list" value="rs-01"/>
  </instance_attributes></primitive>
  <primitive id="f2" class="stonith" type="fence_ipmilan"><instance_attributes id="f2a">
    <nvpair id="f2i" name="ip" value="192.0.2.2"/><nvpair id="f2h" name="pcmk_host_map" value="rs-02:7"/>
  </instance_attributes></primitive>
  <group id="web"><primitive id="www" class="ocf" provider="heartbeat" type="nginx"><operations>
    <op id="m" name="monitor" interval="60s" timeout="30s" on-fail="block"/></operations></primitive></group>
</resources>
<constraints><rsc_location id="cli-ban-web-on-rs-02" rsc="web" node="rs-02" score="-INFINITY"/></constraints>
</configuration><status/></cib>"""
VRRP = "vrrp_instance VI_1 {\n  state BACKUP\n  advert_int 5\n  authentication {\n    auth_pass hush1234\n  }\n}\n"
SCRIPT = "vrrp_script chk {\n  script /bin/true\n  interval 9\n}\n"
DRBD = "resource {name} {{\n  protocol A;\n  net {{ timeout 60; }}\n  on a {{ disk /dev/sdb; }}\n}}\n"
PATRONI = "scope: s\nbootstrap:\n  dcs:\n    ttl: 30\nwatchdog:\n  mode: off  # later\n"
KEEPALIVED = "files/etc/keepalived/keepalived.conf"


@pytest.fixture
def own(tmp_path):
    """Return a function that varies a shipped topology which runs ``files``."""

    def vary(shipped, files, *settings, **overrides):
        for name, text in files.items():
            (tmp_path / "own" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "own" / name).write_text(text)
        raw = yaml.safe_load((TOPOLOGY_DIR / f"{shipped}.yaml").read_text())
        raw = merged(merged(raw, overrides), {"name": "own", "stack": {"config": "../own"}})
        (folder := tmp_path / "topologies").mkdir(exist_ok=True)
        (folder / "own.yaml").write_text(yaml.safe_dump(raw, sort_keys=False))
        return load_with_overrides("own", [folder], varied_changes("own", [folder], None, settings), "")

    return vary


def pacemaker(own, *settings, **overrides):
    return own("web-iscsi", {"cib.xml": CIB, "corosync.conf": COROSYNC}, *settings, **overrides)


def changed_lines(topology):
    return [
        line for line in reconfiguration(topology).proposal() if line[:1] in "+-" and line[:3] not in ("+++", "---")
    ]


def test_the_token_changes_one_line_of_the_user_s_file_and_is_read_back(own):
    topology = pacemaker(own, "stack.token=3s")
    assert changed_lines(topology) == ["-\ttoken: 10000", "+\ttoken: 3000"]
    assert topology.stack.token == 3
    assert reconfiguration(topology).expected == dict.fromkeys(
        ("rs-01", "rs-02"), {"config.corosync.totem.token": "3000"}
    )


def test_the_proposed_token_leaves_out_what_corosync_adds(own):
    nodes = {"rs-03": {}, "rs-04": {}}
    topology = pacemaker(own, "stack.token=5s", nodes=nodes, stack={"quorum": {"policy": "majority"}})
    assert changed_lines(topology)[1] == "+\ttoken: 3700"
    with pytest.raises(TopologyError, match="adds 1300 ms"):
        pacemaker(own, "stack.token=1s", nodes=nodes, stack={"quorum": {"policy": "majority"}})


def test_a_generated_cluster_says_which_token_to_copy():
    three = {"nodes": {"rs-03": {}}, "stack": {"quorum": {"policy": "majority"}}}
    before, after = (
        load_with_overrides("web-iscsi", [], varied_changes("web-iscsi", [], three, settings), "")
        for settings in ([], ["stack.token=5s"])
    )
    assert list(settings_diff(before, after))[-2:] == [
        "+ stack.token: 5s",
        "# in your corosync.conf, write token: 4350, to which Corosync adds 650 ms",
    ]


@pytest.mark.parametrize(
    "setting", ["config.corosync.totem.token=20000", '/etc/corosync/corosync.conf="totem {\\ntoken: 20000\\n}"']
)
def test_the_description_follows_the_software_s_own_setting(own, setting):
    assert pacemaker(own, setting).stack.token == 20


CHANGES = [
    ("fencing.priority_delay=5s", "pcs property set priority-fencing-delay=5s"),
    ("fencing.delay.rs-01=9s", "pcs stonith update f1 pcmk_delay_base=9s"),
    ("fencing.delay.rs-02=9s", "pcs stonith update f2 pcmk_delay_base=9s"),
    ("stack.migration_threshold=2", "pcs resource defaults update migration-threshold=2"),
    ("stack.operation_defaults.timeout=44s", "pcs resource op defaults update timeout=44s"),
    ("services.web.group.2.monitor=5s", "pcs resource update www op monitor interval=5s timeout=30s on-fail=block"),
    (
        "config.cib.resources.www.operations.monitor.on-fail=restart",
        "pcs resource update www op monitor interval=60s timeout=30s on-fail=restart",
    ),
    ("config.cib.resources.f1.operations.monitor.interval=70s", "pcs stonith update f1 op monitor interval=70s"),
    ("config.cib.resources.web.meta.resource-stickiness=7", "pcs resource meta web resource-stickiness=7"),
    ("config.cib.constraints.cli-ban-web-on-rs-02=", "pcs constraint remove cli-ban-web-on-rs-02"),
    (
        "stack.ping={hosts: [client], rule: must}",
        "pcs constraint location web rule constraint-id=web-by-ping",
    ),
    ("stack.ping={hosts: [client], rule: relocate}", "pcs resource create ping ocf:pacemaker:ping host_list="),
]


@pytest.mark.parametrize(("setting", "command"), CHANGES)
def test_a_setting_of_the_cib_becomes_a_command(own, setting, command):
    assert any(line.startswith(command) for line in reconfiguration(pacemaker(own, setting)).proposal())


@pytest.mark.integration
@pytest.mark.parametrize("tool", ["pcs", "crm"])
def test_the_real_tools_make_the_cib_that_is_expected(own, tool):
    if (tools := find_tools()) is None:
        pytest.skip("the guest image is not built")
    plans = [reconfiguration(pacemaker(own, setting)) for setting, _ in CHANGES]
    script = ["export CIB_file=$PWD/cib.xml", "cp cib.xml original.xml"]
    for number, plan in enumerate(plans):
        lines = (line.removeprefix("  # with crmsh: ") for line in plan.proposal() if f"{tool} " in line)
        commands = [line.replace("pcs ", "pcs -f cib.xml ", 1) for line in lines]
        script += ["cp original.xml cib.xml", *commands, f"cp cib.xml {number}.xml"]
    outputs = tools.run("\n".join(script), {"cib.xml": CIB})
    for number, plan in enumerate(plans):
        found, wanted = CibSettings(outputs[f"{number}.xml"]).values, plan.expected["rs-01"]
        assert {path: found.get(path.removeprefix("config.cib."), "") for path in wanted} == wanted, outputs["said"]
        assert found["resources.www.operations.monitor.timeout"] == "30s"


@pytest.mark.parametrize(
    ("setting", "problem"),
    [
        ("config.cib.resources.nginx.meta.a=1", "where ID is one of f1, f2, web, www"),
        ("config.patroni.ttl=20", "write config.corosync.NAME or config.cib.NAME"),
        ("config.corosync.nowhere.a=1", "no section 'nowhere'"),
        ('config.corosync.totem.token="1\\n}"', "not a single value"),
        ("stack.quorum.sync_timeout=5s", "no quorum device"),
    ],
)
def test_a_setting_that_the_software_lacks_is_refused(own, setting, problem):
    with pytest.raises(TopologyError, match=problem):
        pacemaker(own, setting)


def test_a_list_reaches_a_cluster_whose_description_has_none(own):
    assert pacemaker(own, "stack.ping={hosts: [client]}", stack={"ping": None}).stack.ping.hosts == ("client",)


def test_a_value_stays_one_word_of_the_command(own):
    (command,) = reconfiguration(pacemaker(own, "config.cib.properties.a=b; reboot")).commands
    assert "pcs property set 'a=b; reboot';" in command.script


def keepalived(own, *settings, text=VRRP):
    files = {KEEPALIVED: f"include conf.d/*.conf\n{text}", "files/etc/keepalived/conf.d/a.conf": SCRIPT}
    return own("haproxy-keepalived", files | {"files/etc/keepalived/old.conf": VRRP}, *settings)


def test_keepalived_s_files_are_edited_where_the_setting_is(own):
    topology = keepalived(own, "stack.advert_interval=1s", "stack.check_interval=2s")
    assert changed_lines(topology) == ["-  advert_int 5", "+  advert_int 1", "-  interval 9", "+  interval 2"]


def test_the_interval_of_a_check_means_the_same_in_a_variation_as_in_the_description(own):
    text = VRRP + "vrrp_script slow {\n  interval 5\n  fall 2\n}\n"
    assert "+  interval 2" in changed_lines(keepalived(own, "stack.check_interval=4s", text=text))
    assert keepalived(own, "config.keepalived.vrrp_script.slow.interval=7", text=text).stack.check_interval == 14
    with pytest.raises(TopologyError, match="times its fall, 2"):
        keepalived(own, "stack.check_interval=3s", text=text)


def test_only_the_checks_whose_first_failure_counts_get_the_timeout(own):
    text = VRRP + "vrrp_script patient {\n  interval 1\n  fall 2\n}\n"
    assert changed_lines(keepalived(own, "stack.check_timeout=12s", text=text)) == ["+  timeout 12"]
    assert keepalived(own, "config.keepalived.vrrp_script.patient.fall=1", text=text).stack.check_timeout == 1


def test_keepalived_gets_a_new_check_before_the_instance_that_tracks_it(own):
    settings = {"vrrp_script.web.script": "/usr/bin/pgrep -x nginx", "vrrp_instance.VI_1.track_script": "web, chk"}
    topology = keepalived(own, *(f"config.keepalived.{name}={value}" for name, value in settings.items()))
    (product,), files = configurations(topology), reconfiguration(topology).files["lb1"]
    text = files["/etc/keepalived/keepalived.conf"]
    assert 'vrrp_script web {\n    script "/usr/bin/pgrep -x nginx"\n}\n\nvrrp_instance VI_1' in text
    assert "  track_script {\n      web\n      chk\n  }\n}" in text
    assert settings.items() <= product.stated(files).items()


@pytest.mark.parametrize(("value", "lines"), [("eth1", ["-    eth0 weight 5", "+      eth1"]), ("", None)])
def test_a_list_of_keepalived_is_replaced_or_removed(own, value, lines):
    text = "vrrp_instance VI_1 {\n  track_interface {\n    eth0 weight 5\n  }\n}\n"
    topology = keepalived(own, f"config.keepalived.vrrp_instance.VI_1.track_interface={value}", text=text)
    assert changed_lines(topology) == (lines or ["-  track_interface {", "-    eth0 weight 5", "-  }", "+  "])


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("vrrp_script.chek.script=/bin/false", "has no block"),
        ("vrrp_instance.VI_1.track_script=chek", "no vrrp_script"),
    ],
)
def test_a_check_that_keepalived_would_not_run_is_refused(own, setting, message):
    with pytest.raises(TopologyError, match=message):
        keepalived(own, f"config.keepalived.{setting}")


def test_a_remedy_that_is_a_command_is_shown(own):
    lines = settings_diff(keepalived(own), keepalived(own, 'variation.member_commands=["systemctl enable keepalived"]'))
    assert list(lines) == ["# on every member", "systemctl enable keepalived"]


def test_a_proposal_does_not_show_a_password(own):
    proposal = "\n".join(reconfiguration(keepalived(own, "stack.advert_interval=1s")).proposal())
    assert "auth_pass" in proposal and "hush1234" not in proposal


def test_a_varied_file_is_saved_without_its_password(own):
    topology = keepalived(own, f"lb1:/etc/keepalived/keepalived.conf={yaml.safe_dump(VRRP, default_style=chr(34))}")
    assert "hush1234" not in str(masked(topology.model_dump(mode="json")))


def test_a_fraction_of_a_second_needs_vrrp_version_3(own):
    with pytest.raises(TopologyError, match="version 2, which counts whole seconds"):
        keepalived(own, "stack.advert_interval=200ms")
    topology = keepalived(own, "stack.advert_interval=200ms", text=f"global_defs {{\n vrrp_version 3\n}}\n{VRRP}")
    assert changed_lines(topology)[1] == "+  advert_int 0.2"


def test_a_file_for_one_node_does_not_repair_the_others(own):
    text = yaml.safe_dump(VRRP.replace("advert_int 5", "advert_int 7"), default_style='"')
    topology = keepalived(own, f"lb1:/etc/keepalived/keepalived.conf={text}")
    assert topology.stack.advert_interval == 7
    assert not any(reconfiguration(topology).files.values()) and not topology.variation.files_of("lb2")


def test_drbd_s_options_go_into_their_sections(own):
    name = yaml.safe_load((TOPOLOGY_DIR / "ledger-drbd.yaml").read_text())["storage"]["drbd"][0]["name"]
    files = {"cib.xml": CIB, "files/etc/drbd.d/r.res": DRBD.format(name=name)}
    settings = ("protocol=C", "timeout=1s", "fencing=resource-and-stonith")
    topology = own("ledger-drbd", files, *(f"storage.drbd.0.{each}" for each in settings))
    text = " ".join(reconfiguration(topology).files[topology.cluster_nodes[0]]["/etc/drbd.d/r.res"].split())
    assert text.startswith(f"resource {name} {{ protocol C; net {{ timeout 10; }} on a {{ disk /dev/sdb; }}")
    assert 'disk { fencing resource-and-stonith; } handlers { fence-peer "/usr/lib/drbd/crm-fence-peer.sh";' in text


def test_patroni_gets_its_dynamic_settings_by_a_command_and_its_watchdog_in_the_file(own):
    shipped = next(
        path.stem for path in sorted(Path(TOPOLOGY_DIR).glob("*.yaml")) if "kind: patroni" in path.read_text()
    )
    settings = ("stack.ttl=40s", "stack.watchdog=required", "config.patroni.postgresql.parameters.a.b='on'")
    topology = own(shipped, {"files/etc/patroni/config.yml": PATRONI}, *settings)
    (command,) = reconfiguration(topology).commands
    assert command.shown == ("""patronictl edit-config --set ttl=40 --pg 'a.b="on"'""",)
    assert '{"ttl": 40, "postgresql": {"parameters": {"a.b": "on"}}}' in command.script
    assert changed_lines(topology) == ["-  mode: off  # later", '+  mode: "required"  # later']


def test_the_same_change_of_two_members_files_is_proposed_once(own):
    files = {
        f"nodes/{node}/{KEEPALIVED}": VRRP.replace("BACKUP", state)
        for node, state in (("lb1", "MASTER"), ("lb2", "BACKUP"))
    }
    proposal = reconfiguration(own("haproxy-keepalived", files, "stack.advert_interval=1s")).proposal()
    assert [line for line in proposal if line.startswith("#")] == ["# on lb1, lb2"]


def test_the_user_s_original_of_a_file_that_adopt_has_translated_is_refused(own, tmp_path):
    original = VRRP.replace("hush1234", "Real9876")
    (tmp_path / "config").mkdir()
    (tmp_path / "config/keepalived.conf").write_text(original)
    path = "/etc/keepalived/keepalived.conf"
    with pytest.raises(TopologyError, match="adopt has replaced line 5"):
        keepalived(own, f"{path}={json.dumps(original)}")
    topology = keepalived(own, f"{path}={json.dumps(VRRP.replace('5', '6'))}")
    assert "Real9876" in topology_secrets(topology).values


def test_keepalived_does_not_report_a_keyword_that_it_ignores_or_a_file_that_it_has_not_loaded(own):
    outputs = {
        "-printf": "\0/etc/keepalived/keepalived.conf\0"
        "vrrp_instance a {\n advert_int 20\n advert_interval 9\n nopreempt\n}",
        "--config-test": "(Line 3) Unknown keyword 'advert_interval'",
        "USR1": " VRRP Instance = a\n   Advert interval = 2 sec\n",
    }
    (product,) = configurations(keepalived(own))
    read = product.read(lambda script: next(text for word, text in outputs.items() if word in script))
    assert read == {"vrrp_instance.a.advert_int": "2", "vrrp_instance.a.nopreempt": "true"}
    assert list(filter(product.is_only_in_file, read)) == ["vrrp_instance.a.nopreempt"]


@pytest.mark.parametrize("kind", ["commands", "member_commands"])
@pytest.mark.parametrize("command", ["sed -i s/hush1234/Nw9Secr7/ /etc/keepalived/keepalived.conf", "A=Nw9Secr7 set"])
def test_a_new_password_in_a_command_is_saved_only_for_its_owner(own, tmp_path, monkeypatch, kind, command):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    setting = f"variation.{kind}={json.dumps([command])}"
    topology = keepalived(own, setting)
    (run := tmp_path / "run").mkdir()
    for data in (
        topology.model_dump(mode="json"),
        {"variation": [setting]},
        {"upgrade": {"variation": {kind: [command]}}},
    ):
        saved = hide(data, run, topology_secrets(topology))
        assert "Nw9Secr7" not in str([saved, masked(data)])
        assert reveal(saved, run) == data


def heartbeat(own, *settings):
    ha_cf = "keepalive 2\n#deadtime 9\ndeadtime\t30  # as ever\nwarntime 10\nnode a b\n"
    return own("web-nfs-heartbeat", {"files/etc/ha.d/ha.cf": ha_cf}, *settings)


def test_heartbeat_s_timeouts_change_their_lines_of_ha_cf(own):
    topology = heartbeat(own, "stack.deadtime=4500ms", "stack.initdead=20s", "config.heartbeat.warntime=")
    assert changed_lines(topology) == [
        "+initdead 20",
        "-deadtime\t30  # as ever",
        "-warntime 10",
        "+deadtime\t4500ms  # as ever",
    ]
    assert (topology.stack.deadtime, topology.stack.warntime) == (4.5, None)
    assert heartbeat(own, "config.heartbeat.deadtime=50").stack.deadtime == 50


@pytest.mark.parametrize(
    ("setting", "problem"), [("config.heartbeat.node=c", "--file"), ("config.heartbeat.deadtime=soon", "is no time")]
)
def test_heartbeat_refuses_what_it_could_not_read_back(own, setting, problem):
    with pytest.raises(TopologyError, match=problem):
        heartbeat(own, setting)


def test_heartbeat_reports_what_it_has_loaded_and_not_what_its_file_says(own):
    (product,) = configurations(heartbeat(own))
    assert product.read(lambda script: "deadtime 5\n" if script.startswith("cat") else "30\n") == {"deadtime": "30"}

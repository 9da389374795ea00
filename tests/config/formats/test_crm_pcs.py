"""crm shell text and pcs commands, which are converted through a CIB."""

import pytest

from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.pcs.script import parse_pcs
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source

CRM = (DATA / "crm.txt").read_text()


def test_pcs_cluster_setup_sets_votes_timing_and_links():
    topology, notes = adopted("pcs.sh")
    assert (topology.stack.token, topology.stack.quorum.policy, topology.stack.quorum.wait_for_all) == (
        5.0,
        "two_node",
        True,
    )
    assert len(topology.networks_with("heartbeat")) == 2


NODES = "node a\nnode b\n"
ADDRESSES = "".join(f"primitive {name} IPaddr2 params ip=192.168.50.20{index}\n" for index, name in enumerate("xyz"))


@pytest.mark.parametrize(
    ("text", "after"),
    [
        ("order o inf: x y z", {"y": ("x",), "z": ("y",)}),
        ("order o Mandatory: ( x y ) z", {"z": ("x", "y")}),
        ("order o Mandatory: [ x y ] z", {"z": ("x", "y")}),
        ("order o 0: x y", {}),
        ("order o Optional: x y", {}),
        ('xml <rsc_order id="o" first="x" then="y" score="0"/>', {}),
        ('xml <rsc_order id="o" \\\n first="x" then="y"/>', {"y": ("x",)}),
        ("xml <rsc_order", {}),
        ("order o Serialize: x y", {}),
        ("order o x y symmetrical=false", {"y": ("x",)}),
        ("colocation c 100: y x", {}),
        ("colocation c inf: y x node-attribute=rack", {}),
        ("rsc_ticket t T: x loss-policy=fence", {}),
        ("location l x rule 9: date gt 2005-01-01 or site eq east", {}),
        ("order o Mandatory: x y sequential=false", {}),
        ("tag some x y", {}),
    ],
)
def test_constraints_of_crm(text, after):
    """The CIB runs as it is. The topology has only the constraints that a check may rely on."""
    topology, _ = adopted(source("crm", f"{NODES}{ADDRESSES}{text}\n"))
    assert {name: item.after for name, item in topology.services.items() if item.after} == after
    assert not any(item.colocated_with for item in topology.services.values())


@pytest.mark.parametrize(
    ("more", "address", "monitor"),
    [
        ("params rule #uname eq a ip=10.0.0.200 params ip=10.0.0.201", 201, 0),
        ("params 1: ip=10.0.0.200 params 2: ip=10.0.0.201", 201, 0),
        ("params ip=10.0.0.200 operations $id-ref=ops", 200, 7),
        ("params ip=10.0.0.200 meta $id-ref=m", 200, 0),
        (
            "params ip=10.0.0.200 op monitor interval=9 op_params 2: rule #uname eq a foo=1 op_meta on-fail=block",
            200,
            9,
        ),
    ],
)
def test_sets_of_crm(more, address, monitor):
    """A primitive may have several sets of one kind, shared sets, and sets with a rule."""
    other = "primitive y nginx meta $id=m migration-threshold=2 operations $id=ops op monitor interval=7\n"
    topology, _ = adopted(source("crm", f"{NODES}{other}primitive x IPaddr2 {more}\n"))
    vip = topology.services["x"].vip
    assert (str(vip.address), vip.monitor) == (f"10.0.0.{address}", monitor)


def test_crm_statements_may_come_in_any_order():
    topology, _ = adopted(
        source(
            "crm",
            f"{NODES}clone c g\ngroup g x y\norder o x2 z\n{ADDRESSES}primitive x2 IPaddr2 params ip=192.168.50.210\n",
        )
    )
    assert topology.services["z"].after == ("x2",) and "g" not in topology.services


@pytest.mark.parametrize(
    ("text", "nodes", "restricted", "failback"),
    [
        ("location l x 50: b", ("b", "a"), False, True),
        ("location l x -inf: a", ("b",), True, False),
        ("location l x -100: a", ("b",), True, False),
        ("location l x rule -inf: #uname ne b", ("b",), True, False),
        ("location l x rule 50: #uname eq b", ("b", "a"), False, True),
        ("property symmetric-cluster=false\nlocation l x 0: b", ("b",), True, False),
        ("node b attributes ssd=1\nlocation l x rule -inf: ssd number:lt 2", ("a",), True, False),
    ],
)
def test_locations_of_crm(text, nodes, restricted, failback):
    topology, _ = adopted(source("crm", f"{NODES}{ADDRESSES.splitlines()[0]}\n{text}\n"))
    domain = topology.services["x"].domain
    assert (domain.nodes, domain.restricted, domain.failback) == (nodes, restricted, failback)


def test_colocation_with_promoted_is_transitive():
    text = CRM.replace("group g fs ip web\n", "").replace("location prefer-alpha g", "location prefer-alpha fs")
    text = text.replace("colocation g-with-data inf: g ms-data:Master", "colocation c inf: web ip fs ms-data:Master")
    text = text.replace("ms-data:promote g:start", "ms-data:promote fs:start ip:start web:start")
    topology, notes = adopted(source("crm", text))
    assert [part.kind for part in topology.services["fs"].group] == ["filesystem", "vip", "resource"]


SETUP = "pcs cluster setup c a b\n" + "".join(
    f"pcs resource create {name} IPaddr2 ip=192.168.50.20{index}\n" for index, name in enumerate("xyz")
)


@pytest.mark.parametrize(
    ("text", "after", "note"),
    [
        ("pcs constraint order start x then start y", {"y": ("x",)}, ""),
        ("pcs constraint order x then y kind=Optional", {}, ""),
        ("pcs constraint order start x then start y option kind=Optional", {}, ""),
        ("pcs constraint order set x y sequential=false set z", {"z": ("x", "y")}, ""),
        ("pcs node standby a", {}, "standby=on is saved run-time state"),
        ("pcs resource disable x", {}, "target-role=Stopped is saved run-time state"),
        ("pcs constraint order $FIRST then y", {}, "unknown variable"),
    ],
)
def test_commands_of_pcs(text, after, note):
    topology, notes = adopted(source("pcs", f"{SETUP}{text}\n"))
    assert {name: item.after for name, item in topology.services.items() if item.after} == after
    assert not note or any(each.startswith("pcs:5: ") and note in each for each in notes), notes


def test_the_setup_of_pcs_0_9():
    text = SETUP.replace("setup c a b", "setup --name c a,a-2 b,b-2 --token 3000 --wait_for_all=0 --start")
    topology, _ = adopted(source("pcs", text))
    assert (topology.cluster_nodes, topology.stack.token) == (("a", "b"), 3.0)
    assert not topology.stack.quorum.wait_for_all
    assert len(topology.networks_with("heartbeat")) == 2


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (NODES + "primitive x\nprimitive y IPaddr2\n", r"x:3: primitive: it needs a name and an agent"),
        (CRM.replace("group g fs", "group g nothing"), r"x:22: group: there is no resource nothing"),
        (CRM.replace('device="', "device='"), r"x:9: No closing quotation"),
        (
            CRM.replace("prefer-alpha g 200:", "prefer-alpha g"),
            r"x:25: location: alpha.example.com: it must be a score",
        ),
        (ADDRESSES, "names no node"),
        (SETUP + "pcs resource create lonely\n", r"x:5: pcs: resource create lonely: it needs a name and an agent"),
        (SETUP + 'pcs property set a="b\n', r"x:5: a quotation mark is not closed"),
        (SETUP + "pcs constraint order x y then z\n", r"x:5: pcs: x y where a resource of an order should be"),
    ],
)
def test_invalid_texts_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        adopted(source("x", text))


@pytest.mark.parametrize(
    ("text", "monitor"),
    [
        ("pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4", 20.0),
        ("pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4 --no-default-ops", 20.0),
        (
            "pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4 op monitor interval=33s",
            33.0,
        ),
        (
            "pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4\n"
            "pcs resource update fs op monitor interval=7s timeout=40s",
            7.0,
        ),
        (
            "pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4\n"
            "pcs resource op remove fs monitor interval=20s\npcs resource op add fs monitor interval=8s",
            8.0,
        ),
        (
            "pcs resource create fs Filesystem device=/dev/sdb1 directory=/srv/x fstype=ext4\n"
            "pcs resource op remove fs monitor",
            0.0,
        ),
    ],
)
def test_pcs_adds_the_operations_that_an_agent_advises(text, monitor):
    topology, notes = adopted(source("pcs", f"{SETUP}{text}\n"))
    assert topology.services["fs"].filesystem.monitor == monitor


@pytest.mark.parametrize(
    "commands",
    [
        "meta master-max=2 --master",
        "--master meta master-max=2",
        "--master master-max=2",
        "promotable promoted-max=2",
        "master master-max=2",
    ],
)
def test_two_primaries_of_pcs(commands):
    topology, _ = adopted(
        source(
            "x.sh",
            (
                f"pcs cluster setup c a b\npcs resource create d ocf:linbit:drbd drbd_resource=r0 {commands}\n"
                "pcs resource create f Filesystem device=/dev/drbd0 directory=/srv fstype=ext4\n"
            ),
        )
    )
    assert topology.storage.drbd[0].dual_primary


def test_pcs_link_options_are_kept():
    _, setup = parse_pcs(
        NoteCollector(),
        source(
            "pcs",
            "pcs cluster setup c a b link linknumber=1 link_priority=5 "
            "mcastport=5410 link ping_interval=500 odd=1 totem token=4000\n",
        ),
    )
    links = next(setup.all("totem")).all("interface")
    assert [[item.words for item in link.body] for link in links] == [
        [("linknumber", "1"), ("knet_link_priority", "5"), ("mcastport", "5410")],
        [("knet_ping_interval", "500")],
    ]


def test_resource_from_a_later_file_is_noted_as_missing():
    _, notes = adopted(source("a.sh", "pcs resource clone x\n"), source("b.sh", SETUP))
    assert any(note.startswith("a.sh:1: ") and "in the order in which they are given" in note for note in notes)


def test_pcs_roles_are_case_insensitive_and_normalised():
    root, _ = parse_pcs(
        NoteCollector(),
        source(
            "p.sh",
            (
                "pcs resource create d ocf:linbit:drbd drbd_resource=r --master\npcs resource create v IPaddr2 "
                "ip=10.0.0.9\n"
                "pcs constraint colocation add v with master d-master\npcs constraint colocation set v set d-master "
                "role=master\n"
            ),
        ),
    )
    attributes = [item.attributes for item in root.walk() if item.tag in ("rsc_colocation", "resource_set")]
    assert [item.get("with-rsc-role") or item.get("role") for item in attributes] == ["Master", None, None, "Master"]


def test_commands_exported_by_pcs_are_read():
    """pcs resource config --output-format=cmd, and the like."""
    topology, notes = adopted(
        source(
            "p.sh",
            (
                "pcs cluster setup c a b\npcs -- resource defaults set \\\n  id=x \\\n  meta resource-stickiness=9\n"
                "pcs resource create --no-default-ops --force -- v ocf:heartbeat:IPaddr2 \\\n  ip=10.0.0.200 \\\n  "
                "op \\\n"
                "    monitor interval=7s id=v-m\npcs -- constraint location add l resource%v b 100\n"
            ),
        )
    )
    service = topology.services["v"]
    assert (service.domain.nodes, service.domain.failback, service.group[0].monitor) == (("b", "a"), True, 7.0)
    assert not any("not expressed" in note for note in notes), notes


@pytest.mark.parametrize(
    "script", ["cat > /tmp/x <<EOF", "cat << EOF > /tmp/x", "cat <<'EOF' >/tmp/x", "sudo tee /tmp/x > /dev/null <<EOF"]
)
def test_file_written_and_loaded_by_a_script_is_read(script):
    topology, _ = adopted(
        source(
            "s.sh",
            (
                f"#!/bin/sh\n{script}\nnode a\nnode b\nprimitive v IPaddr2 params ip=192.168.50.200\nEOF\n"
                "crm configure load update /tmp/x\n"
            ),
        )
    )
    assert list(topology.services) == ["v"]


def test_file_written_for_manual_loading_is_read():
    topology, _ = adopted(
        source(
            "stack.crm",
            (
                "#!/bin/sh\ncat << EOF > /etc/corosync/stack.crm\nnode 1: a\nnode 2: b\n"
                "primitive v IPaddr2 \\\n\tparams ip=192.168.50.200\nEOF\n"
            ),
        )
    )
    assert (topology.cluster_nodes, list(topology.services)) == (("a", "b"), ["v"])


def test_nodes_that_only_fencing_devices_name():
    device = "primitive f{0} stonith:external/ipmi params hostname={0}\n"
    topology, notes = adopted(source("crm", device.format("a") + device.format("b") + ADDRESSES))
    assert topology.cluster_nodes == ("a", "b")


def test_keyword_that_pcs_refuses_is_named():
    _, notes = adopted(
        source(
            "p.sh",
            (
                "pcs cluster setup c a b\npcs resource create v IPaddr2 ip=192.168.50.200\n"
                "pcs constraint location v prefer a\n"
            ),
        )
    )
    assert any(note.endswith("pcs refuses prefer: it knows prefers, avoids and rule") for note in notes)


@pytest.mark.parametrize(("first", "is_noted"), [("c a b", False), ("other x y", True)])
def test_two_clusters_in_one_script_are_noted(first, is_noted):
    topology, notes = adopted(
        source(
            "p.sh",
            (
                f"pcs cluster setup {first}\npcs cluster setup c a b --force\n"
                "pcs resource create v IPaddr2 ip=192.168.50.200\n"
            ),
        )
    )
    assert topology.cluster_nodes == ("a", "b")
    assert any(note.startswith("p.sh:2: pcs cluster setup: an earlier setup") for note in notes) is is_noted


@pytest.mark.xfail(strict=True, reason="adopt builds only /24 networks, and so refuses more than 16 members")
def test_a_cluster_that_is_larger_than_a_24_gets_larger_networks():
    nodes = " ".join(f"farm{number:02d}" for number in range(1, 21))
    topology, _ = adopted(
        source(
            "setup.sh",
            f"pcs cluster setup farm {nodes}\n"
            "pcs resource create ip ocf:heartbeat:IPaddr2 ip=10.3.7.200\n"
            "pcs resource create web systemd:nginx --group site\n"
            "pcs resource group add site ip --before web\n",
        )
    )
    assert len(topology.cluster_nodes) == 20
    assert {network.subnet.prefixlen for network in topology.networks.values()} == {23}
    assert str(topology.services["site"].vip.address) == "10.3.7.200"


def pcs_location(arguments):
    script = f"pcs resource create r Dummy\npcs constraint location r rule {arguments}\n"
    root, _ = parse_pcs(NoteCollector(), Source("s.sh", script))
    return root.first("constraints").first("rsc_location")


def format_rule(rule):
    parts = (
        f"({format_rule(child)})"
        if child.tag == "rule"
        else " ".join(filter(None, map(child.get, ("attribute", "operation", "value"))))
        for child in rule.children
    )
    return f"{rule.get('score')}: " + f" {rule.get('boolean-op', 'and')} ".join(parts)


@pytest.mark.parametrize(
    ("rule", "meaning"),
    [
        ("a eq 1 and b eq 2 or c eq 3", "(0: a eq 1 and b eq 2) or c eq 3"),
        ("a eq 1 or b eq 2 and c eq 3 or d eq 4", "(0: (0: a eq 1 or b eq 2) and c eq 3) or d eq 4"),
        ("a eq 1 and '(' b eq 2 or c eq 3 ')'", "a eq 1 and (0: b eq 2 or c eq 3)"),
        ("'(a' eq 1 or b eq '2)' and defined c", "(0: a eq 1 or b eq 2) and c defined"),
    ],
)
def test_a_pcs_rule_is_grouped_from_the_left_as_pcs_does(rule, meaning):
    assert format_rule(pcs_location(f"score=5 {rule}").first("rule")) == f"5: {meaning}"


@pytest.mark.parametrize("rule", ["'(' a eq 1", "a eq 1 ')'", "a eq 1 or", "a eq 1 '(' b eq 2 ')'", "'()'"])
def test_a_malformed_rule_is_not_converted(rule):
    assert "other_expression" in {element.tag for element in pcs_location(rule).walk()}


def test_a_pcs_rule_keeps_its_options():
    location = pcs_location("id=x constraint-id=y resource-discovery=never score-attribute=pingd a gt version 2")
    assert [element.attributes for element in location.walk()] == [
        {"id": "y", "rsc": "r", "resource-discovery": "never"},
        {"id": "x", "score-attribute": "pingd", "boolean-op": "and"},
        {"attribute": "a", "operation": "gt", "type": "version", "value": "2"},
    ]


def test_a_crm_rule_that_mixes_and_with_or_is_refused_as_crmsh_does():
    text = "primitive r Dummy\nlocation l r rule -inf: a eq 1 and b eq 2 or c eq 3\n"
    with pytest.raises(FencelineError, match="crm.txt:2: .*mixes"):
        parse_crm(NoteCollector(), Source("crm.txt", text))


@pytest.mark.parametrize(
    ("command", "values"),
    [
        ("resource maintenance r", ["true"]),
        ("resource maintenance r on", ["true"]),
        ("resource maintenance r off", ["false"]),
        ("resource maintenance r FALSE", ["false"]),
        ("resource maintenance r perhaps", []),
        ("resource", []),
        ("node", []),
        ("resource <<EOF\nmaintenance r\nEOF", ["true"]),
    ],
)
def test_commands_of_the_resource_level(command, values):
    root = parse_crm(NoteCollector(), Source("s.sh", f"crm configure primitive r Dummy\ncrm {command}\n"))
    assert [pair.get("value") for pair in root.walk() if pair.tag == "nvpair"] == values


@pytest.mark.parametrize("call", ["crm resource", "crm resource stop r", "crm configure property a=b"])
def test_a_call_of_crm_among_plain_statements_does_not_hide_them(call):
    root = parse_crm(NoteCollector(), Source("crm.txt", f"primitive r Dummy\ngroup g r\n{call}\n"))
    assert [element.get("id") for element in root.walk() if element.get("id")] == ["g", "r"]


def _crm_resources(text: str):
    (resources,) = (
        each for each in parse_crm(NoteCollector(), source("crm", text)).children if each.tag == "resources"
    )
    return {resource.get("id"): resource for resource in resources.children}


@pytest.mark.parametrize(
    ("change", "members"),
    [
        ("add z", "xyz"),
        ("add z before y", "xzy"),
        ("add z after x", "xzy"),
        ("add z before x", "zxy"),
        ("remove x", "y"),
    ],
)
def test_modgroup_changes_the_members_of_a_group(change, members):
    resources = _crm_resources(f"{ADDRESSES}group g x y\nmodgroup g {change}\n")
    assert "".join(member.get("id") for member in resources.pop("g").children) == members
    assert set(resources) == set("xyz") - set(members)


def test_monitor_and_set_change_an_earlier_primitive():
    topology, _ = adopted(source("crm", f"{NODES}{ADDRESSES}monitor x 7s:20s\nset x.ip 192.168.50.99\n"))
    vip = topology.services["x"].vip
    assert (str(vip.address), vip.monitor) == ("192.168.50.99", 7)


@pytest.mark.parametrize(
    "statement", ["monitor w 7s", "set w.ip 1", "modgroup x add y", "modgroup g add w", "modgroup g add z after w"]
)
def test_a_change_of_an_unknown_resource_is_refused_with_its_line(statement):
    with pytest.raises(FencelineError, match="crm:5"):
        _crm_resources(f"{ADDRESSES}group g x y\n{statement}\n")


def test_pcs_quorum_update_changes_the_votes():
    topology, _ = adopted(source("p.sh", f"{SETUP}pcs quorum update wait_for_all=0\n"))
    assert topology.stack.quorum.wait_for_all is False


def test_the_topology_has_the_slowest_monitor_of_drbd():
    topology, _ = adopted("crm.txt")
    assert topology.storage.drbd[0].monitor == 31

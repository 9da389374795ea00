"""crm shell text, which is converted through a CIB."""

import pytest

from fenceline.config.formats.crm.parser import parse_crm
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from tests.config.formats.files import DATA, adopted, source

CRM = (DATA / "crm.txt").read_text()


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
    ],
)
def test_invalid_texts_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        adopted(source("x", text))


def test_nodes_that_only_fencing_devices_name():
    device = "primitive f{0} stonith:external/ipmi params hostname={0}\n"
    topology, notes = adopted(source("crm", device.format("a") + device.format("b") + ADDRESSES))
    assert topology.cluster_nodes == ("a", "b")


@pytest.mark.xfail(strict=True, reason="adopt builds only /24 networks, and so refuses more than 16 members")
def test_a_cluster_that_is_larger_than_a_24_gets_larger_networks():
    nodes = "".join(f"node farm{number:02d}\n" for number in range(1, 21))
    resources = "primitive ip IPaddr2 params ip=10.3.7.200\nprimitive web systemd:nginx\ngroup site ip web\n"
    topology, _ = adopted(source("crm", nodes + resources))
    assert len(topology.cluster_nodes) == 20
    assert {network.subnet.prefixlen for network in topology.networks.values()} == {23}
    assert str(topology.services["site"].vip.address) == "10.3.7.200"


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


def test_the_topology_has_the_slowest_monitor_of_drbd():
    topology, _ = adopted("crm.txt")
    assert topology.storage.drbd[0].monitor == 31

"""FaultControl: the contents and order of journal entries and events."""

from __future__ import annotations

from dataclasses import FrozenInstanceError, dataclass
from typing import Annotated, ClassVar

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.faults import FAULTS, FaultControl, make_fault
from fenceline.faults.base import OnCluster, OnNode, ending_fields, fault
from fenceline.faults.parameters import Text
from fenceline.faults.step_text import StepText
from fenceline.journal.journal import open_entries
from fenceline.model.impact import Impact
from fenceline.model.load import load_with_overrides


@dataclass(frozen=True)
class Trouble:
    """A fault that fails in the phase named by ``bad``, and records what it observed."""

    bad: Annotated[str, Text("which part goes wrong")] = ""
    name: ClassVar[str] = "trouble"
    seen: ClassVar[list] = []

    @property
    def targets(self):
        return ("rs-01",)

    def impact(self, topology):
        return Impact(disturbed=frozenset({"web"}))

    def _at(self, phase, cluster):
        self.seen.append((phase, [entry.undo["name"] for entry in open_entries(cluster.journal.path)]))
        if self.bad == phase:
            raise ClusterError(f"{phase} went wrong")

    def inject(self, cluster):
        self._at("inject", cluster)

    def confirm(self, cluster, since_ns):
        self._at("confirm", cluster)
        return {"since": since_ns}

    def heal(self, cluster):
        self._at("heal", cluster)

    def confirm_healed(self, cluster):
        self._at("confirm_healed", cluster)
        return {"healed": True}


@pytest.fixture(autouse=True)
def nothing_seen():
    Trouble.seen.clear()


def fault_events(cluster):
    return [(event.kind, event.data) for event in cluster.log.events() if event.source == "fault"]


def kinds(cluster):
    return [kind.removeprefix("fault.") for kind, _ in fault_events(cluster)]


def test_fault_lifecycle(cluster):
    active = cluster.faults.inject(Trouble())
    assert cluster.faults.active == [active] == cluster.faults.active_by_name("trouble")
    assert active.evidence == {"since": active.begun_ns}
    cluster.faults.heal(active)
    assert kinds(cluster) == ["begin", "injected", "confirmed", "healed"]
    assert [data["id"] for _, data in fault_events(cluster)] == [str(active.id)] * 4
    assert fault_events(cluster)[0][1] == {
        "id": str(active.id),
        "fault": "trouble",
        "targets": ["rs-01"],
        "params": {"bad": ""},
        "impact": {"disturbed": ["web"]},
        "is_generated": False,
    }
    assert fault_events(cluster)[2][1]["evidence"] == active.evidence
    assert cluster.faults.active == [] and active.healed
    assert open_entries(cluster.journal.path) == []


def test_journal_entry_exists_from_before_injection_until_healed(cluster):
    cluster.faults.heal(cluster.faults.inject(Trouble()))
    assert Trouble.seen == [(phase, ["trouble"]) for phase in ("inject", "confirm", "heal", "confirm_healed")]


def test_journal_records_the_fault_and_its_parameters(cluster):
    cluster.faults.inject(make_fault("network-cut", node="rs-01", networks="storage,heartbeat"))
    (entry,) = open_entries(cluster.journal.path)
    assert entry.kind == "fault"
    assert entry.undo == {"name": "network-cut", "parameters": {"node": "rs-01", "networks": ["storage", "heartbeat"]}}


@pytest.mark.parametrize(
    ("bad", "wanted"), [("inject", ["begin", "unconfirmed"]), ("confirm", ["begin", "injected", "unconfirmed"])]
)
def test_fault_without_effect_raises_and_stays_active(cluster, bad, wanted):
    with pytest.raises(FaultError, match=f"the fault trouble on rs-01 had no effect: {bad} went wrong"):
        cluster.faults.inject(Trouble(bad))
    assert kinds(cluster) == wanted
    assert fault_events(cluster)[-1][1]["reason"] == f"{bad} went wrong"
    assert len(cluster.faults.active) == len(open_entries(cluster.journal.path)) == 1
    assert cluster.faults.heal_all() == []
    assert kinds(cluster) == [*wanted, "healed"]
    assert cluster.faults.active == [] and open_entries(cluster.journal.path) == []


@pytest.mark.parametrize("bad", ["heal", "confirm_healed"])
def test_failed_heal_is_logged_and_stays_in_the_journal(cluster, bad):
    active = cluster.faults.inject(Trouble(bad))
    with pytest.raises(ClusterError, match=f"{bad} went wrong"):
        cluster.faults.heal(active)
    assert kinds(cluster) == ["begin", "injected", "confirmed", "unhealed"]
    assert fault_events(cluster)[-1][1] == {"id": str(active.id), "reason": f"{bad} went wrong"}
    assert cluster.faults.active == [active] and not active.healed
    assert [entry.id for entry in open_entries(cluster.journal.path)] == [active.entry]


@pytest.mark.parametrize("fencing_count", [1, 9])
def test_heal_is_retried_if_the_machine_is_fenced_meanwhile(cluster, monkeypatch, fencing_count):
    active, left = cluster.faults.inject(Trouble()), [fencing_count]

    def heal(self, cluster):
        self._at("heal", cluster)
        if left[0]:
            left[0] -= 1
            cluster.log.record("driver", "rs-01", "power.off", {"why": "fence"})
            raise ClusterError("rs-01: no SSH")

    monkeypatch.setattr(Trouble, "heal", heal)
    if fencing_count == 1:
        cluster.faults.heal(active)
        assert active.healed and kinds(cluster)[-1] == "healed"
    else:  # in a fence loop, the retries are limited
        with pytest.raises(ClusterError, match="no SSH"):
            cluster.faults.heal(active)
        assert kinds(cluster)[-1] == "unhealed" and [phase for phase, _ in Trouble.seen].count("heal") == 3


def test_observers_are_prepared_before_each_injection_and_healing(cluster):
    faults = FaultControl(cluster, lambda: cluster.log.record("client", None, "prepared"))
    faults.heal(faults.inject(make_fault("standby", node="rs-02")))
    kinds = [event.kind for event in cluster.log.events() if event.source in ("client", "fault")]
    assert kinds == ["prepared", "fault.begin", "fault.injected", "fault.confirmed", "prepared", "fault.healed"]


def test_healing_twice_does_nothing(cluster):
    active = cluster.faults.inject(Trouble())
    cluster.faults.heal(active)
    cluster.faults.heal(active)
    assert kinds(cluster).count("healed") == 1
    assert [phase for phase, _ in Trouble.seen].count("heal") == 1


def test_heal_all_goes_newest_first_and_continues_after_a_failure(cluster):
    first, bad, last = (cluster.faults.inject(Trouble(phase)) for phase in ("", "heal", "nothing"))
    assert cluster.faults.heal_all() == ["trouble: heal went wrong"]
    ends = [(kind, data["id"]) for kind, data in fault_events(cluster) if "healed" in kind]
    assert ends == [
        ("fault.healed", str(last.id)),
        ("fault.unhealed", str(bad.id)),
        ("fault.healed", str(first.id)),
        ("fault.unhealed", str(bad.id)),
    ]
    assert cluster.faults.active == [bad]
    assert cluster.faults.heal_all() == ["trouble: heal went wrong"]


def test_heal_all_retries_after_healing_an_older_fault(cluster, monkeypatch):
    older, _ = (cluster.faults.inject(Trouble(phase)) for phase in ("", "held up"))

    def heal(self, cluster):
        if self.bad and not older.healed:
            raise ClusterError("too slow to join")

    monkeypatch.setattr(Trouble, "heal", heal)
    assert cluster.faults.heal_all() == [] and cluster.faults.active == []


def test_bug_in_a_fault_is_not_reported_as_no_effect(cluster, monkeypatch):
    """The exception propagates unchanged. The fault stays active, so that it is healed later."""
    monkeypatch.setattr(Trouble, "inject", lambda self, cluster: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        cluster.faults.inject(Trouble())
    assert len(cluster.faults.active) == 1
    assert cluster.faults.heal_all() == []


PINGED = {"stack": {"ping": {"hosts": ["client"], "dampen": "10s", "monitor": "2s", "attempts": 2, "timeout": "1s"}}}


@pytest.mark.parametrize(
    ("name", "parameters", "changes", "wanted"),
    [
        ("network-cut", {"node": "rs-01", "networks": "heartbeat"}, None, {}),
        ("cpu-overload", {"node": "rs-01", "seconds": 10}, None, {"lasts_s": 10, "gone_with": ["rs-01"]}),
        ("power-off-several", {"nodes": "rs-01,rs-02"}, None, {"gone_with": ["rs-01", "rs-02"]}),
        ("daemon-kill", {"node": "rs-01", "daemon": "corosync"}, None, {"once": True}),
        ("daemon-hang", {"node": "rs-01", "daemon": "corosync"}, None, {"gone_with": ["rs-01"]}),
        ("stun-again", {"node": "rs-01"}, None, {}),  # a fenced node is paused again
        ("disk-full", {"node": "rs-01"}, None, {}),  # the filler file survives a reboot
        ("ping-lost", {"pinged": "client"}, {"stack": {"ping": None}}, {}),
        ("ping-lost", {"pinged": "client"}, PINGED, {"tolerated_s": 6}),
    ],
)
def test_begin_event_says_how_the_fault_ends(name, parameters, changes, wanted):
    assert (
        ending_fields(make_fault(name, **parameters), load_with_overrides("web-iscsi", (), changes, "a test")) == wanted
    )


# -- faults as values ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "parameters", "wanted"),
    [
        ("power-of", {"node": "a"}, "no fault 'power-of'; the nearest: .*power-off"),
        ("power-off", {"nod": "a"}, "fault power-off: no parameter nod; there are node"),
        ("power-off", {}, "fault power-off: give the missing parameter node"),
        ("power-off", {}, "fault power-off: .*node"),
        ("packet-drop", {"network": "a", "percent": 0}, "fault packet-drop: percent: 0.* not above 0 and at most 100"),
        ("packet-drop", {"network": "a", "percent": 100.5}, "percent: 100.5"),
        ("packet-drop", {"network": "a", "percent": "nan"}, "percent: nan"),
        ("packet-drop", {"network": "a", "percent": "much"}, "fault packet-drop: .*much"),
        ("cpu-overload", {"node": "a", "seconds": 0}, "fault cpu-overload: seconds: 0"),
        ("cpu-overload", {"node": "a", "seconds": 601}, "seconds: 601"),
        ("cpu-overload", {"node": "a", "seconds": "long"}, "'long' is not a duration"),
        ("network-cut", {"node": "a", "networks": ()}, "fault network-cut: networks: name at least one"),
    ],
)
def test_invalid_names_and_parameters_are_refused(name, parameters, wanted):
    with pytest.raises(FaultError, match=wanted):
        make_fault(name, **parameters)


def test_command_line_values_are_parsed():
    assert make_fault("network-cut", node="a", networks="x,y").networks == ("x", "y")
    assert make_fault("packet-drop", network="a", percent="12.5").percent == 12.5
    assert make_fault("cpu-overload", node="a", seconds="1min").seconds == 60.0


def test_faults_are_immutable():
    with pytest.raises(FrozenInstanceError):
        make_fault("power-off", node="a").node = "b"


def test_duplicate_name_is_refused():
    @dataclass(frozen=True)
    class Another(FAULTS["power-off"]):
        """A second fault with the same name."""

    with pytest.raises(TypeError, match="'power-off' is registered twice"):
        fault(Another)

    class Plain:
        name = "plain"

    with pytest.raises(TypeError, match="is not a dataclass"):
        fault(Plain)
    assert "plain" not in FAULTS


def test_every_fault_has_a_name_a_docstring_and_the_required_methods():
    for name, cls in FAULTS.items():
        assert cls.name == name and cls.__doc__
        for part in ("inject", "confirm", "heal", "confirm_healed", "targets"):
            assert hasattr(cls, part), f"{name}: {part}"


@pytest.mark.parametrize(
    ("changes", "wanted"),
    [
        ({"name": None}, "Half: a fault needs a name"),
        ({"__doc__": None}, "the fault 'half' has no docstring"),
        ({"impact": None}, "does not declare its impact"),
        ({"heal": None, "confirm": None}, "the fault 'half' has no confirm, no heal$"),
        ({"inject_steps": "it is half"}, "inject_steps must be a tuple"),
        ({"heal_steps": StepText("it is whole")}, "heal_steps must be a tuple"),
    ],
)
def test_incomplete_fault_class_is_refused(changes, wanted):
    attributes = {
        "name": "half",
        "__doc__": "It.",
        **dict.fromkeys(("impact", "inject", "confirm", "heal", "confirm_healed"), lambda self, *arguments: None),
    }
    fault_class = type(
        "Half", (OnNode,), {key: value for key, value in (attributes | changes).items() if value is not None}
    )
    with pytest.raises(TypeError, match=wanted):
        fault(dataclass(frozen=True)(fault_class))
    with pytest.raises(TypeError, match="is not a dataclass: write @dataclass"):
        fault(type("Half", (OnNode,), attributes))
    assert "half" not in FAULTS and not hasattr(OnCluster, "impact")

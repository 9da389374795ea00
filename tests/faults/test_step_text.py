"""One fault class provides its steps, their requirements, its reference entry and its command line help."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated, Any, ClassVar

import pytest
from pytest_bdd import parsers

from fenceline.cli.commands.faults import describe
from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.base import OnNode, fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import Choice, Daemon, Network, Seconds
from fenceline.faults.step_text import StepText, serving_node
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.steps.faults import fault_steps, step_texts_of
from tools.reference.faults import families


def _what_it_does(context, words) -> str:
    return words["how"].upper()


@dataclass(frozen=True)
class Coffee(OnNode):
    """Somebody spills coffee over ``node``."""

    seconds: Annotated[float, Seconds(1, 60), "drying time"] = 5.0
    network: Annotated[Network, "the network that gets wet"] = ""
    daemon: Annotated[Daemon, "the daemon that hates coffee"] = "corosync"
    kind: Annotated[str, Choice(("black", "WHITE", "COLD"))] = "black"
    name: ClassVar[str] = "coffee"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "coffee is spilled over <node> for <seconds>", given="coffee was spilled over <node>, for <seconds:s>"
        ),
        StepText("<kind:black|milky=WHITE> coffee makes <daemon> of <node> wet in the <network>"),
        StepText(
            "coffee that is <how:cold|white> is spilled over who serves <service:quoted>",
            node=serving_node,
            kind=_what_it_does,
        ),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is dry again"),)
    needs: ClassVar[tuple[str, ...]] = ("daemon {daemon}",)

    def impact(self, topology) -> Impact:
        return Impact()

    def inject(self, cluster: Any) -> None: ...
    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]: ...
    def heal(self, cluster: Any) -> None: ...
    def confirm_healed(self, cluster: Any) -> dict[str, Any]: ...


@dataclass(frozen=True)
class Tea(Coffee):
    """Somebody spills tea over ``node``."""

    name: ClassVar[str] = "tea"


@dataclass(frozen=True)
class Soup(OnNode):
    """Somebody spills soup over ``node``."""

    name: ClassVar[str] = "soup"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("soup is spilled over <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = Coffee.heal_steps
    impact = inject = confirm = heal = confirm_healed = Coffee.impact


class RecordingContext:
    """A scenario context that records what is injected and healed."""

    def __init__(self) -> None:
        self.cluster = self.services = self.faults = self
        self.topology = load_topology("web-iscsi")
        self.done: list[Any] = []

    def node(self, words: str) -> str:
        return {"the active node": "rs-01"}.get(words, "rs-02")

    def serving(self, service: str) -> str:
        return f"server of {service}"

    def inject(self, name: str, **parameters: Any) -> None:
        self.done.append((name, parameters))

    def heal_any(self, wanted: Any) -> None:
        self.done.append(wanted)


@pytest.fixture
def context(monkeypatch):
    """Return a context, with Coffee, Tea and Soup registered as faults."""
    FAULTS.load()
    registered = dict(FAULTS._items)
    monkeypatch.setattr(FAULTS, "_items", registered)
    for cls in (Coffee, Tea, Soup):
        fault(cls)
    return RecordingContext()


def run_step(context: RecordingContext, text: str, kind: str = "when") -> list[Any]:
    """Run the step with the given text, and return what it did."""
    definitions = [
        (parsers.re(pattern), function) for step_kind, pattern, function in fault_steps() if step_kind == kind
    ]
    ((parser, function),) = [entry for entry in definitions if entry[0].is_matching(text)]
    context.done.clear()
    function(context, **(parser.parse_arguments(text) or {}))
    return context.done


def test_step_injects_the_fault_with_its_arguments(context):
    assert run_step(context, "coffee is spilled over the active node for 2.5 seconds") == [
        ("coffee", {"node": "rs-01", "seconds": 2.5})
    ]
    assert run_step(context, "coffee was spilled over the standby, for 1 second", "given") == [
        ("coffee", {"node": "rs-02", "seconds": 1.0})
    ]


def test_network_role_injects_once_per_network_and_choices_are_mapped(context):
    assert run_step(context, 'milky coffee makes "corosync" of node rs-02 wet in the heartbeat network') == [
        ("coffee", {"kind": "WHITE", "daemon": "corosync", "node": "rs-02", "network": "heartbeat"})
    ]
    with pytest.raises(FaultError, match='has no network "backbone"'):
        run_step(context, 'black coffee makes "corosync" of node rs-02 wet in the network "backbone"')


def test_computed_values_use_the_context_and_arguments(context):
    assert run_step(context, 'coffee that is cold is spilled over who serves "web"') == [
        ("coffee", {"node": "server of web", "kind": "COLD"})
    ]


def test_shared_heal_step_heals_whichever_fault_is_active(context):
    assert run_step(context, "the standby is dry again") == [
        [("coffee", {"node": "rs-02"}), ("soup", {"node": "rs-02"})]
    ]


def test_derived_fault_does_not_inherit_steps(context):
    assert step_texts_of(Tea, "inject_steps") == step_texts_of(Tea, "heal_steps") == ()


def test_requirements_follow_from_the_step_text(context):
    needed = {
        function.display: function.needs_of
        for step_kind, _, function in fault_steps()
        if function.faults == ("coffee",)
    }
    known = needed['KIND coffee makes "DAEMON" of NODE wet in the NETWORK']
    assert known({"kind": "black", "daemon": "sbd", "node": "the standby", "network": "heartbeat network"}) == {
        "daemon sbd"
    }
    assert needed["coffee is spilled over NODE for N seconds"]({"node": "the standby", "seconds": "2"}) == set()


def test_fault_appears_in_the_reference_and_cli_and_is_validated(context):
    assert any(Coffee in members for members in families().values())
    assert any("drying time" in line for line in describe(Coffee))
    with pytest.raises(FaultError, match="99 s is not from 1 to 60"):
        make_fault("coffee", node="rs-01", seconds="99s")
    assert "no daemon 'java'" in incompatibility(
        make_fault("coffee", node="rs-01", network="heartbeat", daemon="java"), context.topology
    )


def test_unknown_placeholder_is_refused(context):
    wrong = StepText("<cup> is spilled over <node>")

    class Spilled(Soup):
        """A fault with an unknown placeholder."""

        inject_steps: ClassVar = (wrong,)
        name: ClassVar[str] = "spilled"

    fault(dataclass(frozen=True)(Spilled))
    with pytest.raises(TypeError, match="in a step text of the fault 'spilled', <cup> is not a parameter"):
        list(fault_steps())


def test_healing_without_an_active_fault_is_an_error(tmp_path):
    from tests.fakes import make_cluster, make_context

    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        with pytest.raises(FaultError, match="no fault power-off or hang is active, so there is nothing to heal"):
            context.faults.heal_any([("power-off", {"node": "rs-01"}), ("hang", {"node": "rs-01"})])

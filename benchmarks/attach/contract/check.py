"""Runs one round of the contract test on a cluster."""

from __future__ import annotations

import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from benchmarks.attach.contract.rounds import FLEETING, Round
from benchmarks.attach.contract.state import Fact, differences, read_facts
from benchmarks.attach.site import FENCELINE, Site, run
from fenceline.attach.agent import FOLDER, LEASE_S
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import Timeout
from fenceline.core.wait import poll_until

_COMMAND_TIMEOUT_S, _RESTORE_TIMEOUT_S, _POLL_INTERVAL_S = 300.0, 90.0, 2.0
_MAX_SHOWN_FACTS = 20


class Contract:
    """Checks faults on ``site``, which has a project. Its methods raise ``RuntimeError`` at a breach."""

    def __init__(self, site: Site) -> None:
        self._site, self._nodes = site, site.topology.cluster_nodes
        self._ssh_config = site.folder / "observer_ssh_config"
        self._ssh_config.write_text(run(FENCELINE, "cluster", "ssh-config", site.name))
        service = site.topology.services[site.service]
        self._vip = f"inet {service.required_vip.address}/"
        self._movable = (self._vip, f":{service.port}", "/srv/", "fenceline-ledger")
        with site.edited() as settings:
            self._service = next(iter(settings["services"]))
            settings["services"][self._service]["probe_interval"] = "250ms"  # no downtime is measured here
        self._latest: list[Fact] = []

    def check(self, round_: Round) -> dict[str, set[str]]:
        """Run ``round_``, and return {fault: the sections of the state that it changed while it was active}."""
        before, seen_in = self._steady_state(), {}
        with self._controller() as send:
            send("prepare")
            send("begin")
            # The agents stay, so that their removal cannot make up for an incomplete heal.
            with_agents = self._steady_state()
            for fault in round_.faults:
                healthy = self._latest
                send(f"inject {self._with_names(fault)}")
                seen_in[fault] = self._changed_sections(healthy)
                if not seen_in[fault] and fault.split()[0] not in FLEETING:
                    raise RuntimeError(f"the comparison does not see the active fault {fault}")
                send("end")
                self._wait_for_state(with_agents, round_, f"after healing {fault}")
                if round_.costs_power:  # it takes seconds, and only the fence devices need it again
                    send("prepare")
                send("begin")
            for fault in round_.faults:
                send(f"inject {self._with_names(fault)}")
        HOST_CLOCK.sleep(LEASE_S)
        if round_.costs_power:
            self._reap_lost_nodes()
        self._wait_for_state(before, round_, "after the loss of the controller")
        shutil.rmtree(self._site.folder / "state")  # or a later `reap` would go through this run's journal too
        return seen_in

    @contextlib.contextmanager
    def _controller(self) -> Iterator[Callable[[str], None]]:
        """Yield a function that gives a command to a new controller, and kill that with SIGKILL afterwards."""
        path, pipe = self._site.folder / "controller.log", subprocess.PIPE
        command = self._site.on_controller(sys.executable, str(Path(__file__).with_name("controller.py")))
        with (
            path.open("a") as log,
            subprocess.Popen(
                command, cwd=self._site.project, stdin=pipe, stdout=pipe, stderr=log, text=True, start_new_session=True
            ) as process,
        ):

            def send(line: str) -> None:
                assert process.stdout
                print(line, file=process.stdin, flush=True)
                if not (select.select([process.stdout], [], [], _COMMAND_TIMEOUT_S)[0] and process.stdout.readline()):
                    raise RuntimeError("\n    ".join([f"{line}:", *path.read_text().splitlines()[-4:]]))

            try:
                yield send
            finally:
                os.killpg(process.pid, signal.SIGKILL)

    def _with_names(self, fault: str) -> str:
        active = {fact.node for fact in self._latest if self._vip in fact.text}
        nodes = sorted(self._nodes, key=lambda node: node not in active)
        roles = dict(zip(("active", "standby", "third"), nodes, strict=False))
        return fault.format(service=self._service, **roles)

    def _read(self) -> list[Fact]:
        self._latest = read_facts(self._ssh_config, self._nodes)
        return self._latest

    def _steady_state(self) -> list[Fact]:
        """Return a state that was read twice in a row, and so has no short-lived process."""
        _wait_until_empty(lambda: differences(self._latest, self._read()), "the state keeps changing")
        if silent := set(self._nodes) - {fact.node for fact in self._latest}:
            raise RuntimeError(f"the state of {', '.join(silent)} cannot be read")
        return self._latest

    def _changed_sections(self, healthy: Sequence[Fact]) -> set[str]:
        sections = {fact.section for fact in differences(healthy, self._read(), self._movable)}
        return {"boot"} if "boot" in sections else sections

    def _wait_for_state(self, expected: Sequence[Fact], round_: Round, when: str) -> None:
        def changes() -> list[Fact]:
            facts = differences(expected, self._read(), self._movable)
            return [fact for fact in facts if not (round_.costs_power and fact.section == "boot")]

        _wait_until_empty(changes, f"the state differs {when}")

    def _reap_lost_nodes(self) -> None:
        """Run `fenceline reap`, once the nodes that have kept running have removed their agents without it."""
        boots = {fact for fact in self._latest if fact.section == "boot"}

        def agents() -> list[Fact]:
            survivors = {fact.node for fact in boots.intersection(self._read())}
            return [fact for fact in self._latest if fact.node in survivors and fact.text.startswith(FOLDER)]

        _wait_until_empty(agents, "an agent has outlived its lease")
        run(*self._site.on_controller(FENCELINE, "reap"), timeout_s=_COMMAND_TIMEOUT_S)


def _wait_until_empty(find: Callable[[], list[Fact]], problem: str) -> None:
    facts: list[Fact] = []

    def is_empty() -> bool:
        facts[:] = find()
        return not facts

    try:
        poll_until(HOST_CLOCK, is_empty, _RESTORE_TIMEOUT_S, "", interval_s=_POLL_INTERVAL_S)
    except Timeout:
        raise RuntimeError("\n    ".join([f"{problem}:", *map(": ".join, facts[:_MAX_SHOWN_FACTS])])) from None

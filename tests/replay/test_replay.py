"""A saved run that is played again stops where it was told to, and says whether it is the same."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest

from fenceline.core.errors import MachineError
from fenceline.core.progress import Progress
from fenceline.machines.protocol import Power
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.console_session import CommandChannel
from fenceline.model.load import dump_topology, load_topology
from fenceline.observe.log import EventLog
from fenceline.replay.comparison import TraceComparison
from fenceline.replay.debugger import Debugger, BreakpointError, QuitReplay, Breakpoint, parse_breakpoint
from fenceline.replay.prompt import Prompt
from fenceline.replay.saved_run import NotReplayableError, differences, feature_file, load_saved
from fenceline.scenario import run as run_module


class Game:
    """A run: a world in which two threads tell something each second. ``lines`` is its log."""

    def __init__(self, odd: float = 0.5) -> None:
        self.clock, self.odd = VirtualClock(), odd
        self.log, self.progress = EventLog(clock=self.clock), Progress(lambda line: None)
        self.cluster = None
        self.lines: list[str] = []
        self.log.listeners.append(lambda event: self.lines.append(event.to_json()))

    def play(self) -> list[str]:
        self.log.record("scenario", None, "scenario.begin")
        threads = [self.clock.thread(lambda name=name, first=first: self._tell(name, first), name)
                   for name, first in (("a", 0.0), ("b", self.odd))]
        for thread in threads:
            thread.join()
        self.log.record("scenario", None, "scenario.end")
        self.clock.end()
        return self.lines

    def _tell(self, name: str, first: float) -> None:
        self.clock.sleep(first)
        for _ in range(3):
            self.clock.sleep(1)
            self.log.record("guest", name, "tick")


@pytest.fixture(scope="module")
def lines():
    return Game().play()


def stops(lines, moment, then=(), odd=0.5):
    """(the halt, [(time in s, events so far) of each stop])."""
    game, seen, left = Game(odd), [], list(then)

    def look(halt):
        seen.append((halt.now_ns / 1e9, halt.comparison.count))
        if left:
            left.pop(0)(halt)
    halt = Debugger(lines, moment, look)
    halt.watch(game)
    game.play()
    return halt, seen


def test_it_stops_at_a_time_and_at_an_event_and_the_course_is_the_same(lines):
    assert len(lines) == 8
    halt, seen = stops(lines, parse_breakpoint("2.25s"), [lambda halt: halt.until(parse_breakpoint("event 6"))])
    assert seen == [(2.25, 4), (3.0, 6)]
    assert halt.pause_count == 2 and halt.comparison.divergence == "" and halt.comparison.is_over
    assert "the same 8 events" in halt.comparison.reported


def test_where_it_departs_is_said(lines):
    halt, seen = stops(lines, Breakpoint(number=3), odd=0.6)
    assert seen == [(1.6, 3)]
    assert halt.comparison.divergence.startswith("event 3 departs") and '"t_ns":1500000000' in halt.comparison.divergence
    assert halt.comparison.reported == halt.comparison.divergence


def test_a_moment_that_never_comes_does_not_stop_it(lines):
    assert stops(lines, Breakpoint(t_ns=10**12))[1] == []


def test_what_is_past_can_not_be_waited_for(lines):
    def back(halt):
        with pytest.raises(BreakpointError, match=r"1\.000000000 s is past: it is 2\.250000000 s, after event 4"):
            halt.until(Breakpoint(t_ns=10**9))
        with pytest.raises(BreakpointError):
            halt.until(Breakpoint(number=4))
    stops(lines, parse_breakpoint("2.25s"), [back])


def test_who_has_seen_enough_ends_it_from_any_thread(lines):
    game = Game()

    def enough(halt):
        raise QuitReplay
    Debugger(lines, Breakpoint(number=3), enough).watch(game)
    with pytest.raises(QuitReplay):
        game.play()
    assert game.clock.now() == 1.5
    game.clock.end()


@pytest.mark.parametrize("words", ["soon", "event 0", "event", ""])
def test_words_that_are_no_moment(words):
    with pytest.raises(BreakpointError, match=r"say 12\.3456s, or 'event 120'"):
        parse_breakpoint(words)


def test_what_comes_before_the_run_or_after_its_end_is_not_its(lines):
    game, course = Game(), TraceComparison(lines)
    game.log.listeners.append(course.add_event)
    game.log.record("scenario", None, "step")
    game.play()
    game.log.record("scenario", None, "step")
    assert course.count == 8 and course.divergence == ""


# -- the prompt ------------------------------------------------------------------------------------------------------


class Shell:
    """A console whose machine answers after a millisecond."""

    def __init__(self, clock):
        self.clock, self.line, self.asked = clock, None, []

    def write(self, data):
        asked = json.loads(data)
        self.asked.append((asked["command"], asked["input"]))
        if asked["command"] != "hang":
            self.clock.calendar.after(10**6, lambda: self.line.feed(json.dumps(
                {"id": asked["id"], "status": int(asked["command"] == "false"), "out": "aGVsbG8K", "err": ""}).encode()
                + b"\n"))


def prompted(lines, *typed):
    """What a prompt says to what is ``typed`` at 2.25 s."""
    game, said, left = Game(), [], list(typed)

    def read(_):
        if not left:
            raise EOFError
        return left.pop(0)
    shell = Shell(game.clock)
    shell.line = CommandChannel(game.clock, "rs-01", shell, is_ready=True)
    game.cluster = SimpleNamespace(clock=game.clock, machines={
        "rs-01": SimpleNamespace(power=lambda: Power.ON, pid=4711, line=shell.line),
        "rs-02": SimpleNamespace(power=lambda: Power.OFF, pid=None, line=None)})
    halt = Debugger(lines, parse_breakpoint("2.25s"), Prompt(read, said.append))
    halt.watch(game)
    try:
        game.play()
    except QuitReplay:
        game.clock.end()
    return halt, shell, "\n".join(said)


def test_the_prompt_looks_and_goes_on(lines):
    halt, _, said = prompted(lines, "nodes", "events 1", "step 1ms", "where", "next", "go event 6", "continue")
    assert "it is 2.250000000 s; the same 4 events" in said
    assert "rs-01           on      process 4711\nrs-02           off" in said
    assert "1.500000000  b            tick {}" not in said and "2.000000000  a            tick {}" in said
    assert "it is 2.251000000 s" in said and "it is 2.500000000 s" in said and "it is 3.000000000 s" in said
    assert halt.comparison.is_over and halt.pause_count == 4


def test_a_machine_is_asked_while_nobody_else_goes_on(lines, tmp_path):
    own = tmp_path / "own"
    own.write_text("mine")
    halt, shell, said = prompted(lines, "exec rs-01 uname -a", "exec rs-01 false", f"get rs-01 /etc/x {tmp_path}/x",
                                 f"put rs-01 {own} /etc/y", "shell rs-01", "id", "exit", "exec rs-01 hang", "where")
    assert shell.asked == [("uname -a", None), ("false", None), ("cat /etc/x", None), ("cat > /etc/y", "mine"),
                           ("id", None), ("hang", None)]
    assert "hello\nexit status 1" in said and (tmp_path / "x").read_bytes() == b"hello\n"
    assert "the replay differs from the saved run" in said and "`hang` did not end within 30 s" in said
    assert not halt.comparison.divergence and halt.machines.spent_ns == 5 * 10**6 + 30 * 10**9


@pytest.mark.parametrize(("typed", "said"), [
    ("exec rs-01", "name a node and a command"), ("exec rs-02 id", "rs-02 is off at this moment"),
    ("exec rs-09 id", "no machine 'rs-09'; there are rs-01, rs-02"), ("fly", "gdb NODE [COMMAND]"),
    ("go 1s", "is past"), ("step", "is no moment"), ("get rs-01", "say get NODE PATH"), ("gdb rs-02", "rs-02 is off")])
def test_what_is_wrong_with_a_command_is_told_and_the_prompt_stays(lines, typed, said):
    assert said in prompted(lines, typed)[2]


def test_a_machine_that_serves_no_line_yet_is_said(lines):
    game = Game()
    game.cluster = SimpleNamespace(clock=game.clock, machines={
        "rs-01": SimpleNamespace(power=lambda: Power.ON, pid=1, line=CommandChannel(game.clock, "rs-01"))})
    found = []

    def look(halt):
        with pytest.raises(MachineError, match="is not ready for commands at this moment"):
            halt.machines.run("rs-01", "id")
        found.append(True)
    halt = Debugger(lines, Breakpoint(number=2), look)
    halt.watch(game)
    game.play()
    assert found


# -- which runs ------------------------------------------------------------------------------------------------------


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(run_module, "code_key", lambda: "c0de")
    monkeypatch.setattr("fenceline.machines.virtual.kernel_build.find_kernel",
                        lambda: SimpleNamespace(source="7.2", recipe="k"))
    monkeypatch.setattr(run_module, "recipe_key", lambda guest: "im")
    monkeypatch.setattr(run_module, "find_image", lambda: SimpleNamespace(key="im"))
    (tmp_path / "events.jsonl").write_text("{}\n")
    (tmp_path / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))

    def write(**facts):
        (tmp_path / "run.json").write_text(json.dumps({
            "driver_used": "virtual", "code": "c0de", "versions": {"kernel": "7.2 k", "image": "im"}} | facts))
        return tmp_path
    return write


def test_a_run_of_what_is_here_can_be_had_again(folder):
    assert differences(load_saved(folder())) == []


@pytest.mark.parametrize(("facts", "said"), [
    ({"code": "other"}, "Fenceline's own code: .*then other, here c0de"),
    ({"versions": {"kernel": "7.1 k", "image": "im"}}, r"kernel: .*then 7\.1 k, here 7\.2 k"),
    ({"versions": {"kernel": "7.2 k", "image": "old"}}, "guest image: .*then old, here im")])
def test_what_differs_is_said(folder, facts, said):
    assert re.search(said, "; ".join(differences(load_saved(folder(**facts)))))


def test_a_run_in_real_time_can_not_be_had_again(folder):
    with pytest.raises(NotReplayableError, match="of the driver uml: only a run in virtual time"):
        load_saved(folder(driver_used="uml"))


def test_a_run_on_a_cluster_that_had_been_used_can_not(folder):
    with pytest.raises(NotReplayableError, match="reused the cluster of other scenarios"):
        load_saved(folder(reused=True))


def test_a_run_that_does_not_say_its_code_can_not(folder):
    path = folder()
    (path / "run.json").write_text('{"driver_used": "virtual"}')
    with pytest.raises(NotReplayableError, match="did not record its code"):
        load_saved(path)


def test_no_run_at_all(tmp_path):
    with pytest.raises(NotReplayableError, match="no saved run"):
        load_saved(tmp_path)


def test_a_feature_beside_the_project_is_found_from_its_run_folder(tmp_path):
    for file in ("own/features/a.feature", "nights/b.feature"):
        (tmp_path / file).parent.mkdir(parents=True)
        (tmp_path / file).touch()
    project, run = SimpleNamespace(root=tmp_path / "own"), tmp_path / "reports/runs/1"
    assert feature_file("features/a.feature", project, run) == tmp_path / "own/features/a.feature"
    assert feature_file("nights/b.feature", project, run) == tmp_path / "nights/b.feature"
    assert not feature_file("nights/gone.feature", project, run).exists()

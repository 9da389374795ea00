"""A replay pauses at its breakpoints and reports whether it equals the saved run."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest
import yaml

from fenceline.cli import main
from fenceline.core.errors import MachineError
from fenceline.core.progress import Progress
from fenceline.machines.protocol import Power
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.console_session import CommandChannel
from fenceline.model.event import Uncharged
from fenceline.model.load import dump_topology, load_topology
from fenceline.model.saved_secrets import MissingSecretError
from fenceline.observe.log import EventLog
from fenceline.replay import saved_run
from fenceline.replay.comparison import TraceComparison
from fenceline.replay.debugger import Breakpoint, BreakpointError, Debugger, QuitReplay, parse_breakpoint
from fenceline.replay.prompt import Prompt
from fenceline.replay.saved_run import NotReplayableError, differences, feature_file, load_saved, saved_topology
from fenceline.scenario import run as run_module
from tests.fakes import fake_image


class FakeRun:
    """A simulated run in which two threads record an event each second. ``lines`` is its log."""

    def __init__(self, offset_s: float = 0.5) -> None:
        self.clock, self.offset_s = VirtualClock(), offset_s
        self.log, self.progress = EventLog(clock=self.clock), Progress(lambda line: None)
        self.cluster = None
        self.lines: list[str] = []
        self.log.listeners.append(lambda event: self.lines.append(event.to_json()))

    def execute(self) -> list[str]:
        self.log.record("scenario", None, "scenario.begin", {"version": 1})
        threads = [
            self.clock.thread(lambda name=name, first=first: self._tick(name, first), name)
            for name, first in (("a", 0.0), ("b", self.offset_s))
        ]
        for thread in threads:
            thread.join()
        self.log.record("scenario", None, "scenario.end")
        self.clock.end()
        return self.lines

    def _tick(self, name: str, first: float) -> None:
        self.clock.sleep(first)
        for _ in range(3):
            self.clock.sleep(1)
            self.log.record("guest", name, "tick")


@pytest.fixture(scope="module")
def lines():
    return FakeRun().execute()


def replay_until(lines, moment, then=(), offset_s=0.5):
    """Replay to ``moment``, and return the debugger and (seconds, event count) for each pause."""
    run, seen, remaining = FakeRun(offset_s), [], list(then)

    def on_pause(debugger):
        seen.append((debugger.now_ns / 1e9, debugger.comparison.count))
        if remaining:
            remaining.pop(0)(debugger)

    debugger = Debugger(lines, moment, on_pause)
    debugger.watch(run)
    run.execute()
    return debugger, seen


def test_a_replay_pauses_at_a_time_and_at_an_event_and_stays_identical(lines):
    assert len(lines) == 8
    debugger, seen = replay_until(
        lines, parse_breakpoint("2.25s"), [lambda debugger: debugger.set_breakpoint(parse_breakpoint("event 6"))]
    )
    assert seen == [(2.25, 4), (3.0, 6)]
    assert debugger.pause_count == 2 and debugger.comparison.divergence == "" and debugger.comparison.is_complete
    assert "the same 8 events" in debugger.comparison.summary


@pytest.mark.parametrize(("number", "pause"), [(2, (1.0, 2)), (3, (1.5, 3)), (5, (1.5, 3)), (9, (3.5, 7))])
def test_an_event_is_a_line_of_the_log_even_if_a_busy_host_has_added_lines(lines, number, pause):
    measured = Uncharged(t_ns=10**9, node="a", period_s=1.0, seconds=0.2).to_json()
    debugger, seen = replay_until([*lines[:2], measured, measured, *lines[2:]], Breakpoint(number=number))
    assert seen == [pause] and debugger.comparison.divergence == ""


def test_a_divergence_is_reported(lines):
    debugger, seen = replay_until(lines, Breakpoint(number=3), offset_s=0.6)
    assert seen == [(1.6, 3)]
    assert (
        debugger.comparison.divergence.startswith("event 3 differs from the saved run")
        and '"t_ns":1500000000' in debugger.comparison.divergence
    )
    assert debugger.comparison.summary == debugger.comparison.divergence


def test_a_breakpoint_that_is_never_reached_does_not_pause(lines):
    assert replay_until(lines, Breakpoint(t_ns=10**12))[1] == []


def test_a_breakpoint_in_the_past_is_refused(lines):
    def back(debugger):
        with pytest.raises(BreakpointError, match=r"1\.000000000 s is past: it is 2\.250000000 s, after event 4"):
            debugger.set_breakpoint(Breakpoint(t_ns=10**9))
        with pytest.raises(BreakpointError):
            debugger.set_breakpoint(Breakpoint(number=4))

    replay_until(lines, parse_breakpoint("2.25s"), [back])


def test_quitting_works_from_any_thread(lines):
    run = FakeRun()

    def quit_replay(debugger):
        raise QuitReplay

    Debugger(lines, Breakpoint(number=3), quit_replay).watch(run)
    with pytest.raises(QuitReplay):
        run.execute()
    assert run.clock.now() == 1.5
    run.clock.end()


@pytest.mark.parametrize("text", ["soon", "event 0", "event", ""])
def test_an_invalid_breakpoint_is_refused(text):
    with pytest.raises(BreakpointError, match=r"use a time such as 12\.3456s, or 'event 120'"):
        parse_breakpoint(text)


def test_events_before_and_after_the_run_are_not_compared(lines):
    run, comparison = FakeRun(), TraceComparison(lines)
    run.log.listeners.append(comparison.add_event)
    run.log.record("scenario", None, "step")
    run.execute()
    run.log.record("scenario", None, "step")
    assert comparison.count == 8 and comparison.divergence == ""


# -- the prompt ------------------------------------------------------------------------------------------------------


class Shell:
    """A console whose machine answers after a millisecond."""

    def __init__(self, clock):
        self.clock, self.line, self.requests = clock, None, []

    def write(self, data):
        request = json.loads(data)
        self.requests.append((request["command"], request["input"]))
        if request["command"] != "hang":
            self.clock.calendar.after(
                10**6,
                lambda: self.line.feed(
                    json.dumps(
                        {
                            "id": request["id"],
                            "status": int(request["command"] == "false"),
                            "out": "aGVsbG8K",
                            "err": "",
                        }
                    ).encode()
                    + b"\n"
                ),
            )


def run_prompt(lines, *typed):
    """Type ``typed`` at a prompt at 2.25 s, and return the debugger, the shell and the prompt's output."""
    run, output, remaining = FakeRun(), [], list(typed)

    def read(_):
        if not remaining:
            raise EOFError
        return remaining.pop(0)

    shell = Shell(run.clock)
    shell.line = CommandChannel(run.clock, "rs-01", shell, is_ready=True)
    run.cluster = SimpleNamespace(
        clock=run.clock,
        machines={
            "rs-01": SimpleNamespace(power=lambda: Power.ON, pid=4711, command_channel=shell.line),
            "rs-02": SimpleNamespace(power=lambda: Power.OFF, pid=None, command_channel=None),
        },
    )
    debugger = Debugger(lines, parse_breakpoint("2.25s"), Prompt(read, output.append))
    debugger.watch(run)
    try:
        run.execute()
    except QuitReplay:
        run.clock.end()
    return debugger, shell, "\n".join(output)


def test_the_prompt_inspects_and_resumes(lines):
    debugger, _, output = run_prompt(
        lines, "nodes", "events 1", "advance 1ms", "where", "next", "go event 6", "continue"
    )
    assert "it is 2.250000000 s; the same 4 events" in output
    assert "rs-01           on      process 4711\nrs-02           off" in output
    assert "1.500000000  b            tick {}" not in output and "2.000000000  a            tick {}" in output
    assert "it is 2.251000000 s" in output and "it is 2.500000000 s" in output and "it is 3.000000000 s" in output
    assert debugger.comparison.is_complete and debugger.pause_count == 4


def test_a_command_runs_while_everything_else_is_paused(lines, tmp_path):
    local_file = tmp_path / "local"
    local_file.write_text("mine")
    debugger, shell, output = run_prompt(
        lines,
        "exec rs-01 uname -a",
        "exec rs-01 false",
        f"get rs-01 /etc/x {tmp_path}/x",
        f"put rs-01 {local_file} /etc/y",
        "shell rs-01",
        "id",
        "exit",
        "exec rs-01 hang",
        "where",
    )
    assert shell.requests == [
        ("uname -a", None),
        ("false", None),
        ("cat /etc/x", None),
        ("cat > /etc/y", "mine"),
        ("id", None),
        ("hang", None),
    ]
    assert "hello\nexit status 1" in output and (tmp_path / "x").read_bytes() == b"hello\n"
    assert "the replay differs from the saved run" in output and "`hang` did not end within 30 s" in output
    assert not debugger.comparison.divergence and debugger.machines.spent_ns == 5 * 10**6 + 30 * 10**9


@pytest.mark.parametrize(
    ("typed", "output"),
    [
        ("exec rs-01", "name a node and a command"),
        ("exec rs-02 id", "rs-02 is off at this moment"),
        ("exec rs-09 id", "no machine 'rs-09'; there are rs-01, rs-02"),
        ("fly", "gdb NODE [COMMAND]"),
        ("go 1s", "is past"),
        ("advance", "is not a moment"),
        ("get rs-01", "usage: get NODE PATH"),
        ("gdb rs-02", "rs-02 is off"),
    ],
)
def test_a_wrong_command_is_reported_and_the_prompt_stays_open(lines, typed, output):
    assert output in run_prompt(lines, typed)[2]


def test_a_machine_that_is_still_booting_refuses_commands(lines):
    run = FakeRun()
    run.cluster = SimpleNamespace(
        clock=run.clock,
        machines={
            "rs-01": SimpleNamespace(power=lambda: Power.ON, pid=1, command_channel=CommandChannel(run.clock, "rs-01"))
        },
    )
    pauses = []

    def on_pause(debugger):
        with pytest.raises(MachineError, match="is not ready for commands at this moment"):
            debugger.machines.run("rs-01", "id")
        pauses.append(True)

    debugger = Debugger(lines, Breakpoint(number=2), on_pause)
    debugger.watch(run)
    run.execute()
    assert pauses


# -- replayable runs -------------------------------------------------------------------------------------------------


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(run_module, "code_key", lambda: "c0de")
    monkeypatch.setattr(
        "fenceline.machines.virtual.kernel_build.find_kernel",
        lambda: SimpleNamespace(source="7.2", recipe="k", compiler=lambda: "gcc 12"),
    )
    monkeypatch.setattr(run_module, "required_key", lambda guest, groups: "im")
    monkeypatch.setattr(run_module, "find_any_image", lambda: SimpleNamespace(key="im"))
    image, built = fake_image(tmp_path), []
    image.packages.write_text("libqb=2.0.6\nlsof=4\nnginx=1\n")
    monkeypatch.setattr("fenceline.replay.saved_run.ensure_image", lambda *_: built.append(image))
    monkeypatch.setattr(run_module, "find_image", lambda guest, groups: next(iter(built), None))
    (tmp_path / "events.jsonl").write_text("{}\n")
    (tmp_path / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))

    def write(**run_info):
        (tmp_path / "run.json").write_text(
            json.dumps(
                {"driver_used": "virtual", "code": "c0de", "versions": {"kernel": "7.2 k", "image": "im"}} | run_info
            )
        )
        return tmp_path

    return write


PACKAGES = {"libqb": "2.0.6", "lsof": "4", "nginx": "1", "the kernel's compiler": "gcc 12"}


def test_a_run_of_this_installation_is_replayable(folder, web):
    assert differences(load_saved(folder(packages=PACKAGES)), web, print) == []


@pytest.mark.parametrize(
    ("run_info", "output"),
    [
        ({"code": "other"}, "Fenceline's own code: .*then other, here c0de"),
        ({"versions": {"kernel": "7.1 k", "image": "im"}}, r"kernel: .*then 7\.1 k, here 7\.2 k"),
        ({"versions": {"kernel": "7.2 k", "image": "old"}}, "guest image: .*then old, here im"),
        ({"packages": PACKAGES | {"libqb": "2.0.5"}}, r"^packages: libqb \(then 2.0.5, here 2.0.6\): import"),
        ({"packages": {"gone": "1"}}, r"gone \(then 1, here absent\).*lsof \(then absent, here 4\)"),
        ({"packages": PACKAGES | {"the kernel's compiler": "gcc 14"}}, r"compiler \(then gcc 14, here gcc 12\)"),
    ],
)
def test_differences_from_this_installation_are_listed(folder, web, run_info, output):
    assert re.search(output, "; ".join(differences(load_saved(folder(**run_info)), web, print)))


@pytest.fixture
def finished_run(folder, web, tmp_path, monkeypatch):
    """The folder of a run in virtual time that built its image after it began."""
    clock = VirtualClock()
    info = run_module.RunInfo("a", "a.feature::test_a", (), 1, "virtual")
    run = run_module.Run(run_module.Run.new_folder(tmp_path, "a"), info, EventLog(clock=clock))
    run.begin(web, {})
    monkeypatch.setattr(run_module, "find_image", lambda *_: fake_image(tmp_path))
    run.end()
    clock.end()
    (run.folder / "schedule.yaml").write_text("topology: web-iscsi")
    return run.folder


@pytest.fixture
def output_of(finished_run, tmp_path, monkeypatch, capsys):
    """Return a function that runs a command on ``finished_run`` until machines would start, and returns its stderr."""

    def start(*_, **__):
        raise MachineError("machines would start")

    def run(command):
        assert main([*command.split(), str(finished_run)]) != 0
        return capsys.readouterr().err

    monkeypatch.setattr("fenceline.replay.saved_run.run_again", start)
    monkeypatch.setattr("fenceline.cli.commands.chaos.console_runner", start)
    monkeypatch.chdir(tmp_path)
    return run


@pytest.mark.parametrize(
    ("command", "starts"),
    [("runs replay --until 1s", False), ("runs replay --until 1s --force", True), ("chaos replay", True)],
)
def test_a_command_names_the_differences_before_it_starts(output_of, tmp_path, command, starts):
    fake_image(tmp_path).packages.write_text("libqb=2.0.7\n")
    output = output_of(command)
    assert "libqb (then 2.0.6, here 2.0.7)" in output
    assert ("machines would start" in output) == starts


@pytest.mark.parametrize("command", ["runs replay --until 1s --force", "chaos replay"])
def test_a_replayable_run_does_not_start_once_it_is_altered(output_of, finished_run, command):
    assert "machines would start" in output_of(command)
    log = finished_run / "events.jsonl"
    log.write_text(log.read_text().partition("\n")[2])
    output = output_of(command)
    assert "machines would start" not in output and "BROKEN" in output


def test_a_run_in_real_time_is_not_replayable(folder):
    with pytest.raises(NotReplayableError, match="it used the driver uml, but only a run in virtual time"):
        load_saved(folder(driver_used="uml"))


def test_a_run_on_a_reused_cluster_is_not_replayable(folder):
    with pytest.raises(NotReplayableError, match="reused the cluster of earlier episodes"):
        load_saved(folder(reused=True))


def test_a_replay_needs_only_the_hidden_secrets_that_the_project_does_not_supply(folder):
    path = folder(format=3, given={"topology": "web-iscsi", "changes": {"password": "~secret-1~"}})
    topology = yaml.safe_load((path / "topology.yaml").read_text())
    topology["stack"]["properties"] = {"password": "~secret-2~"}
    (path / "topology.yaml").write_text(yaml.safe_dump(topology))
    assert saved_topology(load_saved(path)).name == "web-iscsi"
    topology["guest"]["run"] = ["login ~secret-3~"]
    (path / "topology.yaml").write_text(yaml.safe_dump(topology))
    with pytest.raises(MissingSecretError, match=r"guest\.run\.0"):
        saved_topology(load_saved(path))
    with pytest.raises(MissingSecretError, match="variation"):
        load_saved(folder(format=3, variation=["login.password=~secret-4~"]))


def test_a_folder_without_a_run_is_refused(tmp_path):
    with pytest.raises(NotReplayableError, match="no saved run"):
        load_saved(tmp_path)


def test_a_feature_outside_the_project_is_found_from_its_run_folder(tmp_path):
    for file in ("own/features/a.feature", "nights/b.feature"):
        (tmp_path / file).parent.mkdir(parents=True)
        (tmp_path / file).touch()
    project, run = SimpleNamespace(root=tmp_path / "own"), tmp_path / "reports/runs/1"
    assert feature_file("features/a.feature", project, run) == tmp_path / "own/features/a.feature"
    assert feature_file("nights/b.feature", project, run) == tmp_path / "nights/b.feature"
    assert not feature_file("nights/gone.feature", project, run).exists()


def test_a_scenario_with_a_chaos_step_is_replayed_as_a_scenario(tmp_path, monkeypatch):
    (tmp_path / "schedule.yaml").write_text("topology: web-iscsi")
    saved, replayed = saved_run.SavedRun(tmp_path, {"origin": "features/a.feature::test_b", "seed": 5}, ()), []
    monkeypatch.setattr(saved_run, "_run_scenario", lambda run, *_: replayed.append(run))
    saved_run.run_again(saved, None, tmp_path, print, print)
    assert replayed == [saved]


def test_what_is_logged_after_the_user_quit_is_no_divergence(lines):
    def on_pause(debugger):
        raise QuitReplay

    run, debugger = FakeRun(), Debugger(lines, parse_breakpoint("2.2s"), on_pause)
    debugger.watch(run)
    with pytest.raises(QuitReplay):
        run.execute()
    run.log.record("scenario", None, "broken", {"reason": "QuitReplay"})
    run.clock.end()
    assert not debugger.comparison.divergence

"""The nodes' logs, from the guest agent's reports to the saved lines and the typed events. The lines are real ones."""

from __future__ import annotations

import base64
import bz2
import gzip
import json
import re
from unittest import mock

import pytest

from fenceline.attach.audit import AuditLog
from fenceline.core.clock import SECOND
from fenceline.guest import agent
from fenceline.judge import judge
from fenceline.model.event import DECISION_SOURCE, Event
from fenceline.model.node_logs import FILE, load_node_logs
from fenceline.observe.log import EventLog
from fenceline.observe.node_logs import NodeLogs
from fenceline.stacks.heartbeat import logs as heartbeat
from fenceline.stacks.keepalived import logs as keepalived
from fenceline.stacks.pacemaker import logs as pacemaker
from tests.judge import logs

NOON_S, ARRIVED_NS = 12 * 3600, 100 * SECOND


def controld(message: str, time: str = "12:00:00.000") -> str:
    return f"Jan 15 {time} rs-02 pacemaker-controld  [145] (do_it) \tnotice: {message}"


def report(*lines: str, clock_s: float = NOON_S, age_s: tuple[float, float] = (0, 60)) -> dict:
    return {"file": pacemaker.PACEMAKER_LOG, "text": "\n".join(lines), "clock_s": clock_s, "age_s": age_s}


@pytest.fixture
def events():
    return EventLog()


@pytest.fixture
def node_logs(tmp_path, events):
    subject = NodeLogs(tmp_path, pacemaker.LOG_FORMAT, events)
    yield subject
    subject.close()


@pytest.mark.parametrize(
    ("stack", "line", "expected"),
    [
        (pacemaker, controld("Quorum acquired"), ("pacemaker-controld", "notice", "Quorum acquired")),
        (
            pacemaker,
            "Jan 15 08:00:00.891 [99] host-02 corosync warning [KNET  ] host: 1 has no active links",
            ("corosync", "warning", "[KNET  ] host: 1 has no active links"),
        ),
        (
            pacemaker,
            "Jan 15 08:00:35  Filesystem(web-fs)[1466]:    ERROR: Couldn't unmount",
            ("Filesystem(web-fs)", "error", "Couldn't unmount"),
        ),
        (
            heartbeat,
            "Jan 15 08:00:40 n1 heartbeat: [101]: CRIT: Late heartbeat",
            ("heartbeat", "error", "Late heartbeat"),
        ),
        (keepalived, "Fri Jan 15 08:00:08 2027: (web) setting VIPs.", ("file", "info", "(web) setting VIPs.")),
        (pacemaker, "no prefix at all", ("file", "info", "no prefix at all")),
    ],
)
def test_a_line_is_split(stack, line, expected):
    parsed = stack.LOG_FORMAT.parse("/var/log/file.log", line)
    assert (parsed.source, parsed.level, parsed.message) == expected


def test_the_kernel_log_has_the_journal_too():
    kernel = pacemaker.LOG_FORMAT.parse("/dev/kmsg", "3,512,12393000,-;drbd r0: PingAck did not arrive")
    journal = pacemaker.LOG_FORMAT.parse("/dev/kmsg", "28,513,1,-;sbd[120]: Latency: 3")
    assert (kernel.source, kernel.level, kernel.clock_s) == ("kernel", "error", 12.393)
    assert (journal.source, journal.level, journal.message) == ("sbd", "warning", "Latency: 3")


@pytest.mark.parametrize(
    ("stack", "message", "expected"),
    [
        (pacemaker, "Taking over DC status for this partition", ("dc.elected", {})),
        (
            pacemaker,
            "Node rs-01 state is now lost | nodeid=1 previous=member source=pcmk__reap_unseen_nodes",
            ("member.lost", {"member": "rs-01"}),
        ),
        (pacemaker, "Node rs-01 state is now member | nodeid=1 previous=lost source=quorum_notification_cb", None),
        (
            pacemaker,
            "Actions: Move       web-vip     ( rs-01 -> rs-02 )",
            ("transition.action", {"action": "Move", "subject": "web-vip", "detail": "( rs-01 -> rs-02 )"}),
        ),
        (
            pacemaker,
            "Calculated transition 0 (with warnings), saving inputs in /var/lib/pacemaker/pengine/pe-warn-0.bz2",
            ("transition.begin", {"id": "0", "input": "pe-warn-0.bz2"}),
        ),
        (
            pacemaker,
            "Operation 'reboot' targeting a by unknown node for controld.145@b: Error occurred (complete) | id=4",
            ("fencing.end", {"action": "reboot", "target": "a", "result": "Error occurred (complete)", "id": "4"}),
        ),
        (pacemaker, "Operation 'reboot' [588] targeting a using fence-a returned 0 | call 5", None),
        (pacemaker, "Result of monitor operation for vip on a: Cancelled | graph action confirmed", None),
        (
            pacemaker,
            '<nvpair value="false" id="x" name="stonith-enabled"/>',
            ("fencing.disabled", {"setting": "stonith-enabled"}),
        ),
        (pacemaker, '<nvpair id="x" name="stonith-enabled" value="true"/>', None),
        (keepalived, "(web) Entering BACKUP STATE (init)", ("vrrp.state", {"instance": "web", "state": "BACKUP"})),
        (keepalived, "VRRP_Script(ping) succeeded", None),
        (heartbeat, "node node2: is dead", ("member.lost", {"member": "node2"})),
        (
            heartbeat,
            "Running /etc/ha.d//resource.d/IPaddr2 192.168.60.200/24 start",
            ("operation.begin", {"resource": "IPaddr2 192.168.60.200/24", "action": "start"}),
        ),
        (heartbeat, "Running /etc/ha.d//rc.d/status status", None),
    ],
)
def test_decisions(stack, message, expected):
    assert list(stack.LOG_FORMAT.decisions_in(message)) == ([expected] if expected else [])


def test_an_operation_has_its_result_and_duration(node_logs, events):
    begin = "Requesting local execution of {} operation for {} on rs-02 | transition_key=8:3:0:eb6 op_key=x"
    lines = (
        controld(begin.format("start", "web"), "11:59:50.000"),
        controld(begin.format("start", "other"), "11:59:55.000"),
        controld("Result of start operation for web on rs-02: error (no disk) | rc=1", "11:59:57.500"),
    )
    node_logs.add_lines("rs-02", report(*lines), ARRIVED_NS)
    end = events.events()[-1]
    assert (end.source, end.node, end.kind, end.t_ns) == (DECISION_SOURCE, "rs-02", "operation.end", 97.5 * SECOND)
    assert {
        "resource": "web",
        "result": "error (no disk)",
        "seconds": 7.5,
        "transition": "3",
    }.items() <= end.data.items()


@pytest.mark.parametrize(
    ("case", "time", "clock_s", "age_s", "expected_age_s"),
    [
        ("by its timestamp", "11:59:58.500", NOON_S, (0.1, 5), 1.5),
        ("across midnight", "23:59:59.000", 1, (0, 5), 2),
        ("the clock was set forward", "11:00:00.000", NOON_S, (0.1, 0.3), 0.3),
        ("the clock was set back", "13:00:00.000", NOON_S, (0.1, 0.3), 0.1),
    ],
)
def test_a_line_is_put_on_the_runs_clock(node_logs, case, time, clock_s, age_s, expected_age_s):
    node_logs.add_lines("rs-02", report(controld("x", time), clock_s=clock_s, age_s=age_s), ARRIVED_NS)
    assert node_logs.lines.events()[0].t_ns == ARRIVED_NS - round(expected_age_s * SECOND)


def test_the_lines_of_a_file_keep_their_order(node_logs, tmp_path):
    node_logs.add_lines("rs-02", report(controld("first")), ARRIVED_NS)
    node_logs.add_lines("rs-02", report(controld("second"), clock_s=NOON_S + 0.01), ARRIVED_NS + 1000)
    node_logs.close()
    assert [line.data["line"] for line in load_node_logs(tmp_path)] == ["first", "second"]
    assert [path.name for path in tmp_path.iterdir()] == [FILE]


@pytest.mark.parametrize("change", [{"file": "/etc/other"}, {"age_s": "x"}, {"clock_s": None}, {"clock_s": "nan"}])
def test_a_malformed_report_is_refused(node_logs, change):
    with pytest.raises((ValueError, TypeError)):
        node_logs.add_lines("rs-02", report(controld("x")) | change, ARRIVED_NS)


def test_only_the_stacks_own_files_are_saved(node_logs, tmp_path):
    for name, offset, content in (
        ("pe-input-1.bz2", 0, bz2.compress(b"abcd")[:2]),
        ("pe-input-1.bz2", 2, bz2.compress(b"abcd")[2:]),
        ("pe-input-1.bz2", 0, bz2.compress(b"after a power cut")),
        ("../../conftest.py", 0, b"x"),
        ("report.html", 0, b"x"),
    ):
        node_logs.add_file_part("rs-02", {"name": name, "offset": offset, "content": base64.b64encode(content)})
    node_logs.close()
    saved = {path.name: bz2.decompress(path.read_bytes()) for path in tmp_path.glob("cluster/*/*")}
    assert saved == {"pe-input-1.bz2": b"abcd", "2-pe-input-1.bz2": b"after a power cut"}


@pytest.mark.parametrize(
    "content",
    [b"not gzip", gzip.compress(b"{}\n"), gzip.compress(b"x" * 100)[:-9]],
    ids=["not gzip", "not an event", "cut short"],
)
def test_a_damaged_file_is_reported(tmp_path, content):
    (tmp_path / FILE).write_bytes(content)
    with pytest.raises(ValueError, match="logs.jsonl.gz is damaged"):
        load_node_logs(tmp_path)


def test_the_judge_ignores_decisions():
    log = logs.Log().baseline().ready().good(0.5, 5, logs.A).ticks(0.1, 5, logs.A, logs.B).end(5)
    forged = [Event(t_ns, DECISION_SOURCE, logs.A, "power.off", {"why": "fence"}) for t_ns in (0, logs.ns(3))]
    assert judge([*log.events, *forged], logs.topology()) == judge(log.events, logs.topology())


def reports_of(stream: agent.LogStream) -> list[tuple[str, dict]]:
    stream.read()
    return [stream.take() for _ in range(len(stream.pending))]


def test_the_agent_streams_this_boots_lines_and_saved_files(tmp_path, monkeypatch):
    log, sizes, inputs = tmp_path / "log", tmp_path / "sizes", tmp_path / "inputs"
    inputs.mkdir()
    log.write_text("last boot\nbefore the agent\ndebug: bulk\n")
    sizes.write_text(f"10 {log}\n")
    monkeypatch.setattr(agent, "LOG_SIZES_FILE", str(sizes))
    config = {"files": [str(log)], "omitted": "debug:", "saved_files": {str(inputs): "pe-.*"}}
    stream = agent.LogStream(config)
    stream.watch_new_folders()
    (inputs / "pe-1").write_bytes(b"x" * 2000)
    (inputs / "other").write_bytes(b"x")
    (_, lines), *parts = reports_of(stream)
    assert lines["text"] == "before the agent"
    assert b"".join(base64.b64decode(part["content"]) for _, part in parts) == b"x" * 2000
    assert reports_of(agent.LogStream(config)) == []  # an agent that restarts repeats nothing


def test_the_agent_cuts_a_flood_into_small_reports_and_says_what_it_dropped(tmp_path, monkeypatch):
    monkeypatch.setattr(agent, "LOG_BURST_BYTES", 10_000)
    (tmp_path / "log").touch()
    stream = agent.LogStream({"files": [str(tmp_path / "log")]})
    (tmp_path / "log").write_text(("x" * 100 + "\n") * 300)
    reports = reports_of(stream)
    assert reports[-1][1]["text"].endswith("[fenceline: 200 lines dropped]")
    assert max(len(json.dumps(data)) for _, data in reports) < 2 * agent.LOG_CHUNK_BYTES


FENCING = "Requesting peer fencing (reboot) targeting rs-01"


@pytest.mark.integration
@pytest.mark.parametrize("noise", ["x", controld("x")])
def test_a_flood_is_cut_short_and_displaces_neither_the_fencing_nor_other_nodes(node_logs, tmp_path, noise):
    node_logs.add_lines("rs-02", report(*[noise] * 21_000, controld(FENCING)), ARRIVED_NS)
    node_logs.add_lines("rs-01", report(noise), ARRIVED_NS)
    node_logs.add_lines("rs-02", report(f"{noise} again"), ARRIVED_NS + SECOND)
    node_logs.close()
    lines = [(line.node, line.data["line"]) for line in load_node_logs(tmp_path)]
    assert len(lines) == 20_004
    assert {("rs-02", FENCING), ("rs-01", "x"), ("rs-02", "x again")} < set(lines)
    assert any("1000 lines dropped" in text and pacemaker.PACEMAKER_LOG in text for _, text in lines)


@pytest.mark.integration
def test_a_flood_of_decisions_does_not_fill_the_event_log(node_logs, events):
    node_logs.add_lines("rs-02", report(*[controld(FENCING)] * 21_000), ARRIVED_NS)
    assert len(events.events()) == 20_000


def test_a_flood_in_one_file_leaves_the_agents_budget_for_the_others(tmp_path):
    noisy, quiet = tmp_path / "noisy", tmp_path / "quiet"
    stream = agent.LogStream({"files": [str(noisy), str(quiet)]})
    noisy.write_text("123456789\n" * 200_000)
    stream.read()
    quiet.write_text(FENCING + "\n")
    stream.read()
    assert stream.pending[-1][1]["text"] == FENCING


def test_the_agent_reports_the_lines_that_it_dropped_while_the_host_did_not_read(tmp_path):
    stream = agent.LogStream({"files": [str(tmp_path / "log")]})
    stream.pending.extend([None] * 10_000)
    (tmp_path / "log").write_text("a\nb\n")
    stream.read()
    stream.pending.clear()
    stream.read()
    assert stream.take()[1]["text"] == "[fenceline: 2 lines dropped]"


def test_known_secrets_are_masked_in_lines_and_decisions(node_logs, events, tmp_path):
    (tmp_path / "config").mkdir()
    (tmp_path / "config/cib.xml").write_text('<nvpair name="password" value="Zq7x&amp;001"/>')
    audit = AuditLog(None)
    events.secrets = audit.secrets
    audit.add_secrets_in(tmp_path / "config")
    audit.add_secret("Zq7x002")
    failure = "Result of start operation for db on rs-02: error ("
    lines = controld(f"{failure}Zq7x&001)"), controld("login Zq7x002 passwd=Zq7x003")
    node_logs.add_lines("rs-02", report(*lines), ARRIVED_NS)
    assert "Zq7x002" in node_logs.lines.events()[-1].line  # otherwise a step that forbids it would pass
    node_logs.close()
    saved = [event.data["line"] for event in (*load_node_logs(tmp_path), *events.events())]
    assert saved == [f"{failure}...)", "login ... passwd=...", f"{failure}...)"]


def test_the_agent_does_not_keep_the_host_busy_with_short_lines(tmp_path):
    stream = agent.LogStream({"files": [str(tmp_path / "log")]})
    (tmp_path / "log").write_text("x\n" * 100_000)
    stream.read()
    lines = [line for _, data, _ in stream.pending for line in data["text"].split("\n")]
    assert len(lines) < 20_000 and lines[-1] == f"[fenceline: {100_001 - len(lines)} lines dropped]"


def test_the_agent_is_behind_until_it_has_sent_the_end_of_a_large_write(tmp_path):
    stream = agent.LogStream({"files": [str(tmp_path / "log")]})
    (tmp_path / "log").write_text(("x" * 9000 + "\n") * 300 + "last\n")
    reports_of(stream)
    assert stream.is_behind()
    stream.read()
    stream.read()
    assert stream.is_behind()
    assert reports_of(stream)[-1][1]["text"].endswith("last") and not stream.is_behind()


@pytest.mark.parametrize("sizes", [{}, None], ids=["from the boot", "restarted"])
def test_the_agent_reports_the_records_that_the_kernel_overwrote(monkeypatch, sizes):
    monkeypatch.setattr(agent, "KERNEL_LOG", "/dev/null")
    monkeypatch.setattr(agent, "take_log_sizes", lambda: sizes)
    monkeypatch.setattr(agent.LogStream, "_written_files", lambda self: [])
    reads = [b"3,7,1,-;a\n", BlockingIOError, BrokenPipeError, b"3,50,2,-;b\n", BlockingIOError, BlockingIOError]
    with mock.patch.object(agent.os, "read", side_effect=reads):
        stream = agent.LogStream({"kernel": True})
        reports = reports_of(stream) + reports_of(stream)
    assert reports[-1][1]["text"] == "[fenceline: 42 lines dropped]\n3,50,2,-;b"


def test_scheduler_inputs_are_private_and_masked_like_the_messages_of_events(node_logs, events, tmp_path):
    events.secrets.add(["Zq7x001"])
    for number, content in enumerate((b"damaged Zq7x001", bz2.compress(b'<nvpair name="a" value="Zq7x001"/>'))):
        part = {"name": f"pe-input-{number}.bz2", "offset": 0, "content": base64.b64encode(content)}
        node_logs.add_file_part("rs-02", part)
    node_logs.close()
    (saved,) = tmp_path.glob("cluster/rs-02/*")
    assert bz2.decompress(saved.read_bytes()) == b'<nvpair name="a" value="..."/>' and not saved.stat().st_mode & 0o77
    events.record("stack", "rs-02", "state", {"failures": ["db: no login with Zq7x001"]})
    assert "Zq7x001" not in events.events()[-1].to_json()


@pytest.mark.parametrize(
    ("action", "result", "has_succeeded"),
    [
        ("start", "OK | CIB update 5, graph action confirmed; call=6 key=db_start_0 rc=0", True),
        ("start", "Any new wording | rc=0", True),
        ("start", "Error occurred (the tool said rc=0) | call=6 rc=1", False),
        ("stop", "Not running | call=6 rc=7", False),
        ("probe", "Not running | call=6 rc=7", True),
        ("probe", "7 (not running) | call=6", True),
        ("monitor", "Promoted | call=6 rc=8", True),
        ("monitor", "Active but degraded | call=6 rc=190", True),
        ("monitor", "Not running | call=6 rc=7", False),
        ("monitor", "not running | rc=7 call=6", False),
        ("monitor", "Error occurred | call=6 rc=1", False),
        ("monitor", "Timed out after 20s | call=6", False),
        ("demote", "promoted (failed) | call=6 rc=9", False),
    ],
)
def test_the_exit_status_decides_whether_an_operation_succeeded(node_logs, events, web, action, result, has_succeeded):
    line = controld(f"Result of {action} operation for db on rs-02: {result}")
    events.secrets.add([action])  # a secret may be an ordinary word
    node_logs.add_lines("rs-02", report(line), ARRIVED_NS)
    assert [event.has_succeeded for event in events.events()] == [has_succeeded]
    assert bool(re.search(web.stack.failure_log[1], line)) is (action == "monitor" and not has_succeeded)

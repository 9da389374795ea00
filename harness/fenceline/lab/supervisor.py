"""The process behind ``fenceline cluster up``.

It owns one cluster and its run, and keeps the BMCs and observers running. It serves the requests of
``fenceline.lab.control`` until it gets ``down`` or SIGTERM.
"""

from __future__ import annotations

import _thread
import contextlib
import json
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from types import FrameType
from typing import Any

from fenceline.core.errors import ClusterError, FaultError, FencelineError, MachineError
from fenceline.core.lock import mark_in_use
from fenceline.core.wait import Deadline
from fenceline.judge import judgement_to_json
from fenceline.lab.control import ClusterInfo, NameLock
from fenceline.lab.launch import ClusterSpec, StartupPipe
from fenceline.lab.main_thread import MainThread
from fenceline.lab.manual_reboots import ManualRebootWatcher
from fenceline.lab.notes import Notes
from fenceline.lab.server import Server
from fenceline.lab.status import cluster_status, fault_status
from fenceline.machines.drivers import make_clock
from fenceline.machines.reaper import reap_journal
from fenceline.model.event import Ready
from fenceline.model.load import TopologyError, parse_topology
from fenceline.model.topology import Topology
from fenceline.model.verdict import Judgement, Verdict
from fenceline.observe.log import EventLog
from fenceline.observe.thin_log import ThinLog
from fenceline.scenario.run import Run, RunInfo

_FAULT_TIMEOUT_S = 60.0  # How long the shutdown waits for a fault that is being injected or healed.
_COMMAND_TIMEOUT_S = 600.0  # How long a command in a machine may take.
_STEP_S = 10.0  # The virtual time between two checks for cancellation.
_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
_EXIT_INTERRUPTED = 130  # 128 + SIGINT, as in a shell.


class Stopped(BaseException):
    """A signal arrived while the cluster was starting."""


class Supervisor:
    """Runs one cluster in the background. ``make_cluster`` takes (topology, log, consoles, spec, log_progress)."""

    def __init__(
        self, spec: ClusterSpec, name_lock: NameLock, pipe: StartupPipe, make_cluster: Callable[..., Any]
    ) -> None:
        self.spec = spec
        self.topology: Topology = parse_topology(spec.topology, f"topology of {spec.name}")
        self.log: EventLog = ThinLog()
        self.run = Run(
            Path(spec.run),
            RunInfo(f"fenceline cluster up {spec.name}", "fenceline cluster up", (), 0, spec.driver),
            self.log,
        )
        self._name_lock = name_lock
        self._pipe = pipe
        self._make_cluster = make_cluster
        self._cluster: Any = None
        self._fault_lock = threading.Lock()
        self._is_building = True
        self._shutdown_requested = threading.Event()
        self._main = MainThread()
        self._is_down_requested = False
        self._shutdown_finished = threading.Event()
        self._judgement: Judgement | None = None
        self._problems: list[str] = []
        self.info = ClusterInfo(
            spec.name,
            os.getpid(),
            self.topology.name,
            spec.run,
            datetime.now().astimezone().isoformat(timespec="seconds"),
            driver=spec.driver,
        )

    # Life cycle.

    def supervise(self) -> int:
        """Start the cluster, serve requests and remove the cluster. Return the exit status."""
        for number in _SIGNALS:
            signal.signal(number, self._on_signal)
        self._name_lock.publish(self.info)
        try:
            self._bring_up()
        except Stopped:
            self._pipe.error(f"{self.spec.name}: stopped during its start, and taken down again")
            return _EXIT_INTERRUPTED
        except Exception as error:
            self._pipe.error(*_message_and_detail(error))
            return 1
        try:
            self.serve(self._pipe.ready)
        except Exception as error:
            self._pipe.error(*_message_and_detail(error))
            self._remove()
            return 1
        return 1 if self._problems else 0

    def serve(self, on_ready: Callable[[], None]) -> None:
        """Answer requests until one asks for the shutdown, and then take the cluster down."""
        with self._serving():
            on_ready()
            self._main.serve()
            self._take_down()

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        # Use another thread. This one may hold the lock inside ``_shutdown_requested``, and would deadlock.
        _thread.start_new_thread(self._request_shutdown, ())
        if self._is_building:
            # Raise only once, so that the cleanup is not interrupted.
            self._is_building = False
            raise Stopped("stopped by a signal")

    def _request_shutdown(self) -> None:
        self._shutdown_requested.set()
        self._main.end()

    def _bring_up(self) -> None:
        self.log.clock = make_clock(self.spec.driver, self.spec.uri, time_scale=self.spec.time_scale)
        mark_in_use(self.run.folder)  # until the supervisor exits
        self.run.begin(self.topology, {"python": sys.version.split()[0]})
        try:
            self._cluster = self._make_cluster(
                self.topology, self.log, self.run.consoles, self.spec, self._pipe.progress
            )
            self._cluster.up()
            self.run.start_captures(self._cluster)
            self._is_building = False
        except BaseException as error:
            self._is_building = False
            self.run.broken(error)
            with contextlib.suppress(Exception):  # The first error is the one to report.
                self.run.end()
            if self._cluster is not None:
                self._remove()  # The signal may have come just after ``up`` finished.
            raise
        started_services = self.topology.services if self.topology.stack.start == "boot" else ()
        clock = self.log.clock
        self.log.add(Ready(service=next(iter(started_services), None), time_scale=clock.time_scale, clock=clock.name))
        ManualRebootWatcher(self._cluster, self.log)
        self._notes = Notes(self._cluster, self.log)

    @contextlib.contextmanager
    def _serving(self):
        server = Server(self.answer)
        server.socket.close()
        server.socket = self._name_lock.listen()
        thread = threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True, name="control")
        thread.start()
        cluster = self._cluster
        self.info = replace(
            self.info,
            ready=True,
            id=cluster.identity,
            driver=cluster.driver.name,
            namespace=cluster.fabric.namespace,
            folder=str(cluster.folder),
            has_own_time=cluster.clock.is_repeatable,
        )
        self._name_lock.publish(self.info)
        try:
            yield
        finally:
            server.shutdown()
            # Release the name before ``down`` gets its reply, so that a following ``up`` can take it.
            self._name_lock.release()
            self._shutdown_finished.set()
            server.finish()

    def _take_down(self) -> None:
        print("taking it down", file=sys.stderr, flush=True)
        has_lock = self._fault_lock.acquire(timeout=_FAULT_TIMEOUT_S)
        try:
            # Judge first, so that our own shutdown is not taken for a crash.
            self.run.collect_final_evidence(self._cluster)
            self._judgement = self.run.end()
            if self._judgement.verdict is not Verdict.PASS and self._is_down_requested:
                self._cluster.guest_logs.collect(self.run.folder / "logs")
        except Exception:
            traceback.print_exc()
        finally:
            self.log.switch(None)
            self._problems = self._remove()
            self._write_report()
            if has_lock:
                self._fault_lock.release()

    def _write_report(self) -> None:
        """Write the run's report. An error here must not lose the verdict."""
        if self._judgement is None:
            return
        try:
            from fenceline.report.run_page import write_run_page

            write_run_page(self.run.folder)
        except Exception:
            traceback.print_exc()

    def _remove(self) -> list[str]:
        """Take the cluster down, and return a message for everything that could not be removed."""
        problems: list[str] = []
        try:
            self._cluster.down()
        except Exception as error:
            problems.append(_message_and_detail(error)[0])
        journal = getattr(self._cluster, "journal", None)
        if journal is None or not journal.path.exists():
            return problems
        # The journal lists what the cluster created on the host. It exists as long as something is left to remove.
        reaped = reap_journal(journal.path)
        print(f"removed by the journal: {', '.join(reaped.undone) or 'nothing'}", file=sys.stderr, flush=True)
        return [*(problems if reaped.alive else []), *reaped.problems]

    # Requests.

    def answer(self, request: dict[str, Any], has_disconnected: Callable[[], bool] = lambda: False) -> dict[str, Any]:
        """Return the reply to one request. A long operation is cancelled once ``has_disconnected`` returns True."""
        operations: dict[str, Callable[..., Any]] = {
            "status": self._status,
            "inject": self._inject,
            "heal": self._heal,
            "note": self._note,
            "advance": self._advance,
            "run": self._run,
            "down": self._down,
        }
        arguments = dict(request)
        operation = operations.get(arguments.pop("op", None))
        if operation is None:
            return {"ok": False, "error": f"unknown request: {request.get('op')!r}"}
        if operation in (self._advance, self._run):
            arguments["is_cancelled"] = lambda: has_disconnected() or self._shutdown_requested.is_set()
        try:
            if self.info.has_own_time and operation != self._down:
                return {"ok": True, "result": self._main.call(lambda: operation(**arguments))}
            return {"ok": True, "result": operation(**arguments)}
        except Exception as error:
            message, detail = _message_and_detail(error)
            return {"ok": False, "error": message, "detail": detail}

    def _status(self) -> dict[str, Any]:
        return cluster_status(self._cluster, self.log, self.info) | {"notes": list(self._notes.open)}

    def _inject(self, fault: str, parameters: dict[str, Any]) -> dict[str, Any]:
        from fenceline.faults import make_fault

        new_fault = make_fault(fault, **parameters)
        with self._fault_lock:
            self._refuse_if_stopping()
            # Check before anything is logged, so that a typo does not make the run INVALID.
            refusal = self._cluster.faults.refusal_reason(new_fault)
            if refusal is not None:
                raise FaultError(refusal)
            return fault_status(self._cluster.faults.inject(new_fault), self._cluster.clock.now_ns())

    def _heal(self, fault: str) -> list[dict[str, Any]]:
        with self._fault_lock:
            self._refuse_if_stopping()
            active = list(reversed(self._cluster.faults.active))
            chosen = [candidate for candidate in active if fault in ("all", str(candidate.id), candidate.fault.name)]
            if not chosen and fault != "all":
                names = ", ".join(f"{candidate.id} ({candidate.fault.name})" for candidate in active) or "none"
                raise ClusterError(f"no fault {fault} is active; active faults: {names}")
            problems = []
            for candidate in self._cluster.faults.in_healing_order(chosen):
                try:
                    self._cluster.faults.heal(candidate)
                except FencelineError as error:
                    problems.append(f"{candidate.fault.name} (fault {candidate.id}): {error.message}")
            if problems:
                raise ClusterError(f"could not be healed: {'; '.join(problems)}; try again, or take the cluster down")
            return [fault_status(candidate, self._cluster.clock.now_ns()) for candidate in chosen]

    def _note(self, what: str, name: str) -> None:
        """Begin or end (``what``) the period ``name``, in which a person or another tool changes the cluster."""
        self._refuse_if_stopping()
        (self._notes.begin if what == "begin" else self._notes.end)(name)

    def _advance(self, seconds: float, is_cancelled: Callable[[], bool]) -> float:
        """Advance virtual time by ``seconds``, and return the new time."""
        if not self.info.has_own_time:
            raise ClusterError(f"{self.spec.name} runs in real time; only a cluster in virtual time can be stepped")
        clock = self._cluster.clock
        deadline = Deadline(clock, seconds)
        while deadline.remaining_s and not is_cancelled():
            clock.sleep(min(deadline.remaining_s, _STEP_S))
        self._refuse_if_stopping()
        return clock.now()

    def _run(self, node: str, command: str, is_cancelled: Callable[[], bool]) -> dict[str, Any]:
        try:
            result = self._cluster.session(node).run(
                command, within=_COMMAND_TIMEOUT_S, check=False, is_cancelled=is_cancelled
            )
        except MachineError:
            self._refuse_if_stopping()  # Report the shutdown if that was the cause.
            raise
        return {"status": result.status, "out": result.out, "err": result.err}

    def _refuse_if_stopping(self) -> None:
        if self._shutdown_requested.is_set():
            raise ClusterError(f"{self.spec.name} is being taken down")

    def _down(self) -> dict[str, Any]:
        self._is_down_requested = True
        self._request_shutdown()
        self._shutdown_finished.wait()
        judgement = json.loads(judgement_to_json(self._judgement)) if self._judgement else None
        return {"run": self.spec.run, "judgement": judgement, "problems": self._problems}


def _message_and_detail(error: Exception) -> tuple[str, str]:
    if isinstance(error, FencelineError):
        return error.message, error.detail
    if isinstance(error, TopologyError):
        return str(error), ""
    traceback.print_exception(error)
    return f"internal error: {type(error).__name__}: {error}", "the supervisor's log has the details"


def _make_real_cluster(
    topology: Topology, log: EventLog, consoles: Path, spec: ClusterSpec, log_progress: Callable[[str], None]
) -> Any:
    from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
    from fenceline.core.progress import Progress

    return BuiltCluster(
        topology, log, consoles, ClusterOptions(spec.driver, spec.uri, debs=tuple(spec.debs)), Progress(log_progress)
    )


def main(make_cluster: Callable[..., Any] = _make_real_cluster) -> int:
    """Run as a supervisor.

    The ClusterSpec is JSON on standard input, and the only argument is the descriptor of the startup pipe.
    """
    pipe = StartupPipe(int(sys.argv[1]))
    for number in _SIGNALS:
        signal.signal(number, _raise_stopped)
    name_lock = None
    try:
        spec = ClusterSpec(**json.load(sys.stdin))
        name_lock = NameLock(spec.name)
        return Supervisor(spec, name_lock, pipe, make_cluster).supervise()
    except (FencelineError, TopologyError) as error:
        pipe.error(*_message_and_detail(error))
        return 1
    except Stopped:
        pipe.error("stopped before anything was created")
        return _EXIT_INTERRUPTED
    finally:
        if name_lock is not None:
            name_lock.release()


def _raise_stopped(number: int, frame: FrameType | None) -> None:
    raise Stopped

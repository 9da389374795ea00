"""A fleet runs jobs on many hosts with dask.distributed (the extra ``pytest-fenceline[fleet]``).

Each host runs ``fleet worker SCHEDULER``, which announces its capacity, its code and its guest image. A worker that
differs from the client is refused. If a worker is lost, another one repeats its job.

A job is one episode. The client is the process that runs the campaign, and a session is its random id. In the
interface of ``WorkerPool``, ``worker`` is the number of a child process, not a dask worker.
"""

from __future__ import annotations

import contextlib
import math
import queue
import secrets
import shutil
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.chaos.workers.answer import failure, receive
from fenceline.chaos.workers.archive import packed
from fenceline.chaos.workers.identity import PACKAGE, package_warning
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, Job, WorkerMessage, WorkerPool
from fenceline.chaos.workers.tls import endpoint
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.terminal import printable
from fenceline.core.wait import Deadline
from fenceline.journal.journal import open_journal, run_folder
from fenceline.model.private_files import move_into_runs, remove_private_folders

#: The dask resource of which each job takes one.
CLUSTER_RESOURCE = "fenceline-cluster"
#: How often dask repeats a job that raised an exception. Lost workers count against dask's own ``allowed-failures``.
RETRIES = 2
#: How long the scheduler may take to answer.
_SCHEDULER_TIMEOUT_S = 15
#: How often the list of workers is fetched. With a hundred workers it is large.
_POLL_INTERVAL_S = 1.0
#: How long an idle campaign waits for an eligible worker.
_NO_WORKER_TIMEOUT_S = 300.0
#: On a worker: the state that ``start_worker`` set up for the tasks that dask runs in this process.
_WORKER: dict[str, Any] = {}
#: On a worker: the sessions of the clients that have left, or ``_EVERY_SESSION`` when the worker itself ends.
_CANCELLED: set[str] = set()
_EVERY_SESSION = "*"
#: On a worker: an event for each running job, set when the job has cleaned up.
_JOBS: set[threading.Event] = set()
#: The limit for the capacity that a worker may claim.
_MAX_CLUSTERS = 1024


def distributed() -> Any:
    """Import and return the package ``distributed``.

    Raises:
        HostError: If it is not installed.
    """
    try:
        import distributed as package
    except ImportError as error:
        raise HostError("a fleet needs dask.distributed: pip install distributed") from error
    return package


def unreachable(scheduler: str, error: BaseException) -> HostError:
    """Return the error for a ``scheduler`` to which no connection could be made."""
    hint = ", and use certificates from the same `fenceline fleet certificates`" if scheduler.startswith("tls:") else ""
    return HostError(
        f"the scheduler {scheduler} can't be reached: {error}; start one with `fenceline fleet scheduler`{hint}"
    )


# On a worker's host.


def start_worker(identity: dict[str, str], command: Sequence[str], clusters: int) -> None:
    """Prepare this process to run ``clusters`` episodes at a time, each in a child process started with ``command``."""
    _WORKER.update(identity=identity, pool=WorkerPool(command, clusters), lock=threading.Lock(), waiting={})


def stop_worker() -> None:
    """End all jobs of this worker and remove its clusters."""
    _CANCELLED.add(_EVERY_SESSION)
    with uninterrupted():
        deadline = Deadline(HOST_CLOCK, STOP_TIMEOUT_S)
        for ended in _JOBS.copy():
            ended.wait(deadline.remaining_s)
        with _WORKER["lock"]:
            _WORKER["pool"].close()


@contextlib.contextmanager
def running_job() -> Iterator[None]:
    """Make ``stop_worker`` wait for the block, because dask's threads would just end with the process."""
    ended = threading.Event()
    _JOBS.add(ended)
    try:
        yield
    finally:
        _JOBS.discard(ended)
        ended.set()


def cancel_session(session: str) -> None:
    """End the jobs of the client ``session`` on this worker as Ctrl-C would. Returns at once."""
    _CANCELLED.add(session)
    if "pool" in _WORKER:
        threading.Thread(target=_remove_idle_clusters, name="removes idle clusters").start()


def is_cancelled(session: str) -> bool:
    """Return whether the jobs of the client ``session`` on this worker must end."""
    return not _CANCELLED.isdisjoint((session, _EVERY_SESSION))


def _remove_idle_clusters() -> None:
    with _WORKER["lock"]:
        if not _WORKER["waiting"]:
            _WORKER["pool"].close()


def worker_identity() -> dict[str, str] | None:
    """Return this worker's identity, or None if ``fenceline fleet worker`` did not start this process."""
    return _WORKER.get("identity")


def run_episode_job(job: dict[str, Any]) -> dict[str, str]:
    """Run an episode and return the answer that ``fenceline.chaos.workers.answer.receive`` takes.

    Raises:
        RuntimeError: If ``fenceline fleet worker`` did not start this process.
    """
    if "pool" not in _WORKER:
        raise RuntimeError("this dask worker was not started by `fenceline fleet worker`")
    run_id = secrets.token_hex(4)
    with running_job(), contextlib.ExitStack() as undo:
        folder = run_folder(run_id, open_journal(run_id, undo), undo) / f"{job['number']:05d}"
        undo.callback(remove_private_folders, folder)
        try:
            outcome = _run_in_pool(
                Job(
                    job["number"],
                    job["topology"],
                    job["schedule"],
                    folder,
                    job["origin"],
                    job["within"],
                    job.get("session", ""),
                )
            )
        except HostError as error:
            return {"error": error.message}
        move_into_runs(folder)
        return {"outcome": outcome, "folder": packed(folder)}


def _run_in_pool(job: Job) -> str:
    """Give ``job`` to a free process and return its outcome.

    Several threads wait here at once. Whichever reads a message from the pool passes it to the thread that it is for.

    Raises:
        HostError: If the process ended without an outcome, or the job was cancelled.
    """
    pool, lock, waiting = _WORKER["pool"], _WORKER["lock"], _WORKER["waiting"]
    inbox: queue.Queue[WorkerMessage] = queue.Queue()
    with lock:
        if is_cancelled(job.session):
            raise HostError("it was cancelled")
        worker = pool.best_for(job.topology)
        pool.submit(worker, job)
        waiting[worker] = inbox
    while True:
        with lock:
            if waiting.get(worker) is inbox:
                if worker not in pool.busy:
                    raise HostError("its worker was stopped")
                if is_cancelled(job.session):
                    pool.interrupt(worker)
                message = pool.next_message(0.2)
                if message is not None and (message.outcome or message.has_exited) and message.worker in waiting:
                    waiting.pop(message.worker).put(message)
        try:
            result = inbox.get(timeout=0.05)
        except queue.Empty:
            continue
        if is_cancelled(job.session):
            _remove_idle_clusters()
        if not result.outcome:
            raise HostError(result.text)
        return result.outcome


# On the client.


@dataclass
class Fleet:
    """The client of a fleet. It has the same interface as ``WorkerPool``.

    Attributes:
        identity: The code and guest image that workers must have.
        run_job: The function that a worker calls with each job.
        certificates: The folder with the client's TLS certificate.

    Raises:
        FleetSecurityError: See ``fenceline.chaos.workers.tls.endpoint``.
        HostError: If the scheduler cannot be reached.
    """

    scheduler: str
    identity: dict[str, str]
    log_progress: Callable[[str], None] = lambda line: None
    run_job: Callable[[dict[str, Any]], dict[str, str]] = run_episode_job
    certificates: Path | None = None
    _session: str = field(default_factory=lambda: secrets.token_hex(8))
    _done: queue.Queue[tuple[Any, Job]] = field(default_factory=queue.Queue)
    _futures: dict[int, tuple[Any, Job]] = field(default_factory=dict)
    _is_eligible: dict[str, bool] = field(default_factory=dict)
    _without_workers_since_s: float | None = None
    _capacities: dict[str, int] = field(default_factory=dict)
    _polled_s: float = -math.inf

    def __post_init__(self) -> None:
        package = distributed()
        scheduler_endpoint = endpoint(self.scheduler, self.certificates, "client")
        try:
            self._client = package.Client(
                scheduler_endpoint.address,
                security=scheduler_endpoint.security,
                timeout=_SCHEDULER_TIMEOUT_S,
                set_as_default=False,
            )
        except (OSError, ValueError, RuntimeError) as error:
            raise unreachable(self.scheduler, error) from error

    # The interface of WorkerPool.

    @property
    def busy(self) -> dict[int, Job]:
        """The running and queued jobs, by job number."""
        return {number: job for number, (_, job) in self._futures.items()}

    @property
    def free(self) -> list[int]:
        """One entry for each job that may be submitted now. One extra job is queued, so that no worker is idle."""
        capacity = sum(self._eligible_workers().values())
        return list(range(max(0, capacity + (1 if capacity else 0) - len(self._futures))))

    def best_for(self, topology: str) -> int:
        """Return 0, because dask chooses the worker."""
        return 0

    def submit(self, worker: int, job: Job) -> None:
        """Queue ``job`` for any eligible worker."""
        payload = {
            "number": job.number,
            "topology": job.topology,
            "schedule": job.schedule,
            "origin": job.origin,
            "within": job.timeout_s,
            "session": self._session,
        }
        future = self._client.submit(
            self.run_job,
            payload,
            key=f"episode-{self._session}-{job.number}",
            pure=False,
            retries=RETRIES,
            resources={CLUSTER_RESOURCE: 1},
            workers=sorted(self._eligible_workers()),
            allow_other_workers=False,
        )
        self._futures[job.number] = future, job
        future.add_done_callback(lambda done: self._done.put((done, job)))

    def _message_for(self, future: Any, job: Job) -> WorkerMessage | None:
        """Return the message for a finished ``job``, or None if its result was lost and dask is repeating it."""
        if future.status == "cancelled":
            return failure(job, "its workers were lost: cancelled")
        try:
            # If the status is "lost", the worker died after it finished. Repeating the job takes minutes.
            answer = future.result(timeout=_SCHEDULER_TIMEOUT_S if future.status == "finished" else _POLL_INTERVAL_S)
        except TimeoutError as error:
            if future.status == "error":  # The job itself raised the TimeoutError.
                return failure(job, f"its workers were lost: {error!r}")
            # Try again when the result is available.
            future.add_done_callback(lambda done: self._done.put((done, job)))
            return None
        except Exception as error:  # dask and the job may raise anything.
            return failure(job, f"its workers were lost: {error!r}")
        return receive(answer, job)

    def next_message(self, timeout_s: float) -> WorkerMessage | None:
        """Return the next message, or None after ``timeout_s``. Each worker enforces the timeouts of its own jobs.

        Raises:
            DiskFullError: If this host has no space for a result.
            HostError: If there has been no eligible worker for too long.
        """
        try:
            future, job = self._done.get(timeout=timeout_s)
        except queue.Empty:
            self._check_for_workers()
            return None
        # This may block, so it must not run in dask's callback.
        message: WorkerMessage | None = None
        try:
            message = self._message_for(future, job)
        except KeyboardInterrupt:  # `close` takes the result again
            remove_private_folders(job.folder)
            shutil.rmtree(job.folder, ignore_errors=True)
            self._done.put((future, job))
            raise
        except DiskFullError:
            self._futures.pop(job.number, None)
            raise
        if message is not None:
            self._futures.pop(job.number, None)
        return message

    def _check_for_workers(self) -> None:
        """Warn once if the fleet has no eligible worker.

        Raises:
            HostError: If there has been none for too long.
        """
        if self._futures or self._eligible_workers():
            self._without_workers_since_s = None
            return
        if self._without_workers_since_s is None:
            self._without_workers_since_s = HOST_CLOCK.now()
            self.log_progress(
                f"no eligible worker is connected to {self.scheduler}; start one: fenceline fleet worker "
                f"{self.scheduler}"
            )
        if HOST_CLOCK.now() - self._without_workers_since_s > _NO_WORKER_TIMEOUT_S:
            raise HostError(
                f"no eligible worker connected to {self.scheduler} within {_NO_WORKER_TIMEOUT_S:g} s; finished "
                f"episodes are kept; start a worker (fenceline fleet worker {self.scheduler}) and run the command again"
            )

    def close(self) -> list[WorkerMessage]:
        """End this client's jobs, have the workers remove their clusters, and leave the fleet.

        Returns:
            The messages with an outcome that ``next_message`` had not returned yet.
        """
        finished = []
        with uninterrupted():
            # in a thread: dask waits without a deadline for a worker that is frozen
            canceller = threading.Thread(target=self._cancel, daemon=True)
            canceller.start()
            canceller.join(_SCHEDULER_TIMEOUT_S)
            deadline = Deadline(HOST_CLOCK, STOP_TIMEOUT_S)
            while self._futures and self._capacities and deadline.remaining_s > 0:
                with contextlib.suppress(DiskFullError):
                    if (message := self.next_message(_POLL_INTERVAL_S)) and message.outcome:
                        finished.append(message)
            self._futures.clear()
            self._client.close()
        return finished

    def _cancel(self) -> None:
        with contextlib.suppress(Exception):  # the scheduler may be gone; the jobs then end by themselves
            self._client.run(cancel_session, self._session, workers=sorted(self._eligible_workers()), on_error="ignore")

    # Eligible workers.

    def _eligible_workers(self) -> dict[str, int]:
        """Return the capacity of each eligible worker, by address. The result may be a second old."""
        if HOST_CLOCK.now() - self._polled_s < _POLL_INTERVAL_S:
            return self._capacities
        self._polled_s = HOST_CLOCK.now()
        connected = self._client.scheduler_info(n_workers=-1)["workers"]
        new_addresses = [address for address in connected if address not in self._is_eligible]
        for address, identity in (
            self._client.run(worker_identity, workers=new_addresses, on_error="return").items() if new_addresses else ()
        ):
            reason = identity_mismatch(self.identity, identity if isinstance(identity, dict) else None)
            self._is_eligible[address] = reason is None
            worker = f"the worker {connected[address].get('name', address)} at {address}"
            if reason:
                self.log_progress(printable(f"{worker} is refused: {reason}"))
            elif warning := package_warning(self.identity, identity):
                self.log_progress(printable(f"{worker}: {warning}"))
        self._capacities = {
            address: int(min(_MAX_CLUSTERS, info.get("resources", {}).get(CLUSTER_RESOURCE, 0)))
            for address, info in connected.items()
            if self._is_eligible.get(address)
        }
        return self._capacities


def identity_mismatch(wanted: dict[str, str], actual: dict[str, str] | None) -> str | None:
    """Return why a worker with the identity ``actual`` is refused, or None if it fits ``wanted``."""
    if actual is None:
        return "it was not started by `fenceline fleet worker`"
    differences = [
        f"its {name} is {actual.get(name, 'not known')}, here it is {value}"
        for name, value in wanted.items()
        if not name.startswith(PACKAGE) and actual.get(name) != value
    ]
    return "; ".join(differences) or None

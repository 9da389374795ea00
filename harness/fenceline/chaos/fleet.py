"""A fleet: episodes of a campaign on many hypervisors, by dask.distributed (the extra ``pytest-fenceline[fleet]``).

On each hypervisor ``fenceline worker SCHEDULER`` runs; it says how many clusters it can run at once, and what it runs:
code and guest image. One that runs something else than the campaign is refused, saying which. A worker that is lost has
its episode played by another one; what an episode came to is counted once, by the campaign's ledger.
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

from fenceline.chaos.archive import packed, unpack
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, WorkerPool, WorkerMessage, Job
from fenceline.chaos.tls import endpoint
from fenceline.chaos.worker_answer import failure, receive
from fenceline.cluster.builder import open_journal, run_folder
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.wait import Deadline
from fenceline.report.untrusted import printable

__all__ = ["CLUSTER", "Fleet", "close_here", "difference", "distributed", "is_cancelled", "open_here", "packed",
           "running_job", "unpack", "unreachable"]

#: The resource of which an episode takes one.
CLUSTER = "fenceline-cluster"
#: So many workers may be lost with one episode before it is BROKEN: it may be what kills them.
RETRIES = 2
#: A scheduler must answer within so many seconds.
_ANSWERS_WITHIN = 15
#: So often (s) it is looked who is there: of a hundred workers that is a large answer.
_LOOK_AGAIN_S = 1.0
#: So long (s) a campaign waits for a worker that fits, while nothing is being played.
_NOBODY_S = 300.0
#: What ``fenceline worker`` put into the process that dask runs tasks in.
_HERE: dict[str, Any] = {}
#: On a worker: the sessions of the clients that have left, or ``_EVERY_SESSION`` when the worker itself ends.
_CANCELLED: set[str] = set()
_EVERY_SESSION = "*"
#: On a worker: an event for each running job, set when the job has cleaned up.
_JOBS: set[threading.Event] = set()
#: A worker that claims more clusters than this is not believed.
_MAX_CLUSTERS = 1024


def distributed() -> Any:
    """The package.

    Raises:
        HostError: it is not installed.
    """
    try:
        import distributed as found
    except ImportError as error:
        raise HostError("a fleet needs dask.distributed: pip install distributed") from error
    return found


def unreachable(scheduler: str, error: BaseException) -> HostError:
    """Return the error for a ``scheduler`` to which no connection could be made."""
    hint = ", and use certificates from the same `fenceline certificates`" if scheduler.startswith("tls:") else ""
    return HostError(f"the scheduler {scheduler} can't be reached: {error}; start one with `fenceline scheduler`{hint}")


# -- on a hypervisor -------------------------------------------------------------------------------------------


def open_here(identity: dict[str, str], command: Sequence[str], clusters: int) -> None:
    """Makes this process ready to play: ``clusters`` at a time, each in a process of its own."""
    _HERE.update(identity=identity, crew=WorkerPool(command, clusters), lock=threading.Lock(), waiting={})


def close_here() -> None:
    """End all jobs of this worker and remove its clusters."""
    _CANCELLED.add(_EVERY_SESSION)
    with uninterrupted():
        deadline = Deadline(HOST_CLOCK, STOP_TIMEOUT_S)
        for ended in _JOBS.copy():
            ended.wait(deadline.remaining_s)
        with _HERE["lock"]:
            _HERE["crew"].close()


@contextlib.contextmanager
def running_job() -> Iterator[None]:
    """Make ``close_here`` wait for the block: dask's threads end with the process, wherever they are."""
    ended = threading.Event()
    _JOBS.add(ended)
    try:
        yield
    finally:
        _JOBS.discard(ended)
        ended.set()


def cancel_here(session: str) -> None:
    """End the jobs of the client ``session`` on this worker as Ctrl-C would. Returns at once."""
    _CANCELLED.add(session)
    if "crew" in _HERE:
        threading.Thread(target=_remove_idle_clusters, name="removes idle clusters").start()


def is_cancelled(session: str) -> bool:
    """Return whether the jobs of the client ``session`` on this worker must end."""
    return not _CANCELLED.isdisjoint((session, _EVERY_SESSION))


def _remove_idle_clusters() -> None:
    with _HERE["lock"]:
        if not _HERE["waiting"]:
            _HERE["crew"].close()


def identity_here() -> dict[str, str] | None:
    """What this process runs; None where it is no worker of ours."""
    return _HERE.get("identity")


def play_here(order: dict[str, Any]) -> dict[str, str]:
    """Run an episode and return the answer that ``fenceline.chaos.worker_answer.receive`` takes.

    Raises:
        RuntimeError: this process is no worker of ours.
    """
    if "crew" not in _HERE:
        raise RuntimeError("this dask worker was not started by `fenceline worker`")
    identity = secrets.token_hex(4)
    with running_job(), contextlib.ExitStack() as undo:
        folder = run_folder(identity, open_journal(identity, undo), undo) / f"{order['number']:05d}"
        try:
            outcome = _played(Job(order["number"], order["topology"], order["schedule"], folder, order["origin"],
                                    order["within"], order.get("session", "")))
        except HostError as error:
            return {"error": error.message}
        return {"outcome": outcome, "folder": packed(folder)}


def _played(order: Job) -> str:
    """Give ``order`` to a free process and return its outcome. Every waiting thread distributes the messages of all.

    Raises:
        HostError: If the process ended without an outcome, or the job was cancelled.
    """
    crew, lock, waiting = _HERE["crew"], _HERE["lock"], _HERE["waiting"]
    mine: queue.Queue[WorkerMessage] = queue.Queue()
    with lock:
        if is_cancelled(order.session):
            raise HostError("it was cancelled")
        worker = crew.best_for(order.topology)
        crew.give(worker, order)
        waiting[worker] = mine
    while True:
        with lock:
            if waiting.get(worker) is mine:
                if worker not in crew.busy:
                    raise HostError("its worker was stopped")
                if is_cancelled(order.session):
                    crew.interrupt(worker)
                news = crew.news(0.2)
                if news is not None and (news.outcome or news.gone) and news.worker in waiting:
                    waiting.pop(news.worker).put(news)
        try:
            found = mine.get(timeout=0.05)
        except queue.Empty:
            continue
        if is_cancelled(order.session):
            _remove_idle_clusters()
        if not found.outcome:
            raise HostError(found.text)
        return found.outcome


# -- where the campaign is -------------------------------------------------------------------------------------


@dataclass
class Fleet:
    """The workers of a campaign elsewhere: what a ``Crew`` is on this host. ``identity`` is what they must run;
    ``play`` is what they do with an order; ``certificates`` is the folder with the client's TLS certificate.

    Raises:
        FleetSecurityError: See ``fenceline.chaos.tls.endpoint``.
        HostError: If the scheduler cannot be reached.
    """

    scheduler: str
    identity: dict[str, str]
    say: Callable[[str], None] = lambda line: None
    play: Callable[[dict[str, Any]], dict[str, str]] = play_here
    certificates: Path | None = None
    _session: str = field(default_factory=lambda: secrets.token_hex(8))
    _done: queue.Queue[tuple[Any, Job]] = field(default_factory=queue.Queue)
    _futures: dict[int, tuple[Any, Job]] = field(default_factory=dict)
    _known: dict[str, bool] = field(default_factory=dict)
    _missed_s: float | None = None
    _places: dict[str, int] = field(default_factory=dict)
    _looked_s: float = -math.inf

    def __post_init__(self) -> None:
        package = distributed()
        where = endpoint(self.scheduler, self.certificates, "client")
        try:
            self._client = package.Client(where.address, security=where.security, timeout=_ANSWERS_WITHIN,
                                          set_as_default=False)
        except (OSError, ValueError, RuntimeError) as error:
            raise unreachable(self.scheduler, error) from error

    # -- as a crew -----------------------------------------------------------------------------------------

    @property
    def busy(self) -> dict[int, Job]:
        """What is being played, or waits for a worker, by the number of the episode."""
        return {number: order for number, (_, order) in self._futures.items()}

    @property
    def free(self) -> list[int]:
        """As many as may be given now: one more than there are clusters waits, so that none is idle."""
        places = sum(self._fitting().values())
        return list(range(max(0, places + (1 if places else 0) - len(self._futures))))

    def best_for(self, topology: str) -> int:
        """Any: dask chooses."""
        return 0

    def give(self, worker: int, order: Job) -> None:
        """Has some worker play ``order``."""
        told = {"number": order.number, "topology": order.topology, "schedule": order.schedule,
                "origin": order.origin, "within": order.timeout_s, "session": self._session}
        future = self._client.submit(
            self.play, told, key=f"episode-{self._session}-{order.number}", pure=False, retries=RETRIES,
            resources={CLUSTER: 1}, workers=sorted(self._fitting()), allow_other_workers=False)
        self._futures[order.number] = future, order
        future.add_done_callback(lambda done: self._done.put((done, order)))

    def _take(self, future: Any, order: Job) -> WorkerMessage | None:
        """What came of ``order``; None where its worker was lost before its result was here: another one plays it."""
        if future.status == "cancelled":
            return failure(order, "its workers were lost: cancelled")
        try:
            # "lost": its worker died when it had finished, and dask has another one play it, which takes minutes
            found = future.result(timeout=_ANSWERS_WITHIN if future.status == "finished" else _LOOK_AGAIN_S)
        except TimeoutError as error:
            if future.status == "error":  # the worker's own
                return failure(order, f"its workers were lost: {error!r}")
            # told again when it is there
            future.add_done_callback(lambda done: self._done.put((done, order)))
            return None
        except Exception as error:  # whatever dask, or a worker that could not play, raises
            return failure(order, f"its workers were lost: {error!r}")
        return receive(found, order)

    def news(self, within: float) -> WorkerMessage | None:
        """As ``Crew.news``; what a worker does not end by itself, its own watchdog ends.

        Raises:
            DiskFullError: If this host has no space for a result.
            HostError: If there has been no eligible worker for too long.
        """
        try:
            future, order = self._done.get(timeout=within)
        except queue.Empty:
            self._miss_workers()
            return None
        # not in the callback, which is dask's: a result may have to be waited for
        news: WorkerMessage | None = None
        try:
            news = self._take(future, order)
        except KeyboardInterrupt:  # `close` takes the result again
            shutil.rmtree(order.folder, ignore_errors=True)
            self._done.put((future, order))
            raise
        except DiskFullError:
            self._futures.pop(order.number, None)
            raise
        if news is not None:
            self._futures.pop(order.number, None)
        return news

    def _miss_workers(self) -> None:
        """Says that there is none, and in the end gives up.

        Raises:
            HostError: for too long there is no worker that fits.
        """
        if self._futures or self._fitting():
            self._missed_s = None
            return
        if self._missed_s is None:
            self._missed_s = HOST_CLOCK.now()
            self.say(f"no worker that fits is at {self.scheduler}: fenceline worker {self.scheduler}")
        if HOST_CLOCK.now() - self._missed_s > _NOBODY_S:
            raise HostError(f"for {_NOBODY_S:g} s no worker that fits was at {self.scheduler}; what was played is "
                            f"kept; start some (fenceline worker {self.scheduler}) and go on")

    def close(self) -> list[WorkerMessage]:
        """End this client's jobs, have the workers remove their clusters, and leave the fleet.

        Returns:
            The messages with an outcome that ``news`` had not returned yet.
        """
        finished = []
        with uninterrupted():
            # in a thread: dask waits without a deadline for a worker that is frozen
            canceller = threading.Thread(target=self._cancel, daemon=True)
            canceller.start()
            canceller.join(_ANSWERS_WITHIN)
            deadline = Deadline(HOST_CLOCK, STOP_TIMEOUT_S)
            while self._futures and self._places and deadline.remaining_s > 0:
                with contextlib.suppress(DiskFullError):
                    if (news := self.news(_LOOK_AGAIN_S)) and news.outcome:
                        finished.append(news)
            self._futures.clear()
            self._client.close()
        return finished

    def _cancel(self) -> None:
        with contextlib.suppress(Exception):  # the scheduler may be gone; the jobs then end by themselves
            self._client.run(cancel_here, self._session, workers=sorted(self._fitting()), on_error="ignore")

    # -- who fits ------------------------------------------------------------------------------------------

    def _fitting(self) -> dict[str, int]:
        """The clusters that each worker can run at once, of those that run what the campaign runs; who comes or goes is
        seen a second later."""
        if HOST_CLOCK.now() - self._looked_s < _LOOK_AGAIN_S:
            return self._places
        self._looked_s = HOST_CLOCK.now()
        there = self._client.scheduler_info(n_workers=-1)["workers"]
        fresh = [address for address in there if address not in self._known]
        for address, identity in (self._client.run(identity_here, workers=fresh, on_error="return").items()
                                  if fresh else ()):
            why = difference(self.identity, identity if isinstance(identity, dict) else None)
            self._known[address] = why is None
            if why:
                self.say(printable(f"the worker {there[address].get('name', address)} at {address} is refused: {why}"))
        self._places = {address: int(min(_MAX_CLUSTERS, one.get("resources", {}).get(CLUSTER, 0)))
                        for address, one in there.items() if self._known.get(address)}
        return self._places


def difference(wanted: dict[str, str], found: dict[str, str] | None) -> str | None:
    """Why a worker that runs ``found`` is no good where ``wanted`` is run, in words; None if it is."""
    if found is None:
        return "it was not started by `fenceline worker`"
    other = [f"its {name} is {found.get(name, 'not known')}, here it is {value}" for name, value in wanted.items()
             if found.get(name) != value]
    return "; ".join(other) or None

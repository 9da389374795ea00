"""Read the files of a run folder, in which one test run saved its event log, topology and verdict.

The folder may be somebody else's, so no symbolic link in it is followed out of it.
"""

from __future__ import annotations

import errno
import hashlib
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from fenceline.core.errors import FencelineError
from fenceline.core.paths import UnsafePathError, UnusablePathError, confined, replace_file
from fenceline.model.documents import MAX_DOCUMENT_BYTES, errors_text, parse_json, regular_file
from fenceline.model.event import Event
from fenceline.model.run_migration import RUNS
from fenceline.model.stored_data import FORMAT_KEY, Document, FormatError

MAX_EVENT_LOG_BYTES = 2 * 2**30
#: In the event ``scenario.end``, this shows that run.json had hashes.
_HASHED_TEXT = re.compile(rb'"hashed":\s*true')
_HASHED_FILES = ("events.jsonl", "topology.yaml")
#: Holds the name with which the folder of a run or a campaign was created.
NAME_FILE = "name.txt"


class AlteredRunError(FencelineError, ValueError):
    """The log or the topology of a saved run does not match its hash. The run's verdict is BROKEN, for ``reason``."""

    status = 2

    def __init__(self, problem: str) -> None:
        self.reason = f"{problem}: restore the original file, or run the scenario again"
        super().__init__(f"BROKEN: {self.reason}")


class BadEventError(FencelineError, ValueError):
    """An event of a saved run has data that does not fit its kind."""

    status = 2


class _TopologyReference(BaseModel):
    topology: str
    changes: dict[str, Any] | None = None


class _Facts(BaseModel):
    """The types of the keys of run.json. A run writes some of them only if they apply, or when it ends."""

    model_config = ConfigDict(strict=True)

    scenario: str = ""
    origin: str = ""  # the test id or the command that started the run
    topology: str = ""
    driver: str = ""
    driver_used: str | None = None  # the actual driver; ``driver`` is the requested one, which may be "auto"
    time_scale: float = Field(1.0, ge=1)  # how long one second of the run lasted
    begun: str = ""  # the start time, in ISO format
    build: str = ""  # see ``fenceline.core.build``
    build_number: str = ""
    host: str = ""
    host_kernel: str = ""
    code: str = ""  # the hash of Fenceline's code
    tags: list[str] = []
    seed: int | None = None
    boot_seed: int | None = None  # of a simulation until its cluster had formed, if that was not ``seed``
    forked: bool = False  # whether the run continued a template
    repetition: int = Field(1, ge=1)
    repeated: bool = False  # whether the test id ends with the number of the repetition
    start_delay_s: float = 0.0  # see ``fenceline.scenario.heartbeat_phase``
    phase_interval_s: float = 0.0  # that of the check that notices the first fault, if it exceeds the heartbeat's
    point_ns: int = 0  # when this run performed the action of a step "at every moment between ..."
    left_out: list[int] = []  # the numbers of the steps that triage has left out
    heal_at_s: float | None = None  # when triage has healed all faults, since the cluster was ready
    versions: dict[str, str | None] | None = None
    packages: dict[str, str] = {}  # in virtual time: the version of each package in the guests
    sha256: dict[str, str] = {}  # see ``run_hashes``
    verdict_sha256: str = ""  # of verdict.json, from which the history takes its figures
    variation: list[str] = []  # the values of --fenceline-set
    varied_by: list[str] = []  # the options and overrides by which the cluster differed from its files
    fingerprint: dict[str, str] = {}  # see ``fenceline.model.fingerprint``
    definition: str = ""  # the hash of the scenario's steps or code
    attachment: str = ""  # on a real cluster: the hash of attach.yaml
    points: list[int] = []  # the ``point_ns`` of the further runs that its scenario needs
    test_failed: bool = False  # whether pytest failed the test although the verdict is PASS
    given: _TopologyReference | None = None  # the topology and the overrides that the scenario named


def run_file(folder: Path, name: str) -> Path:
    """Return the path of the file ``name`` of the run in ``folder``.

    Raises:
        OSError: If the file is a symbolic link that leads out of the folder.
    """
    try:
        return confined(folder, name)
    except UnusablePathError:
        raise
    except UnsafePathError as error:
        raise OSError(
            errno.ELOOP, "a symbolic link that leads out of the run folder: replace it with a copy", str(folder / name)
        ) from error


def read_run_file(folder: Path, name: str, max_bytes: int = MAX_DOCUMENT_BYTES) -> bytes:
    """Return the content of the file ``name`` of the run in ``folder``.

    Raises:
        OSError: If it is missing, leads out of the folder, is not a regular file, or is larger than ``max_bytes``.
    """
    return regular_file(run_file(folder, name), max_bytes).read_bytes()


@contextmanager
def reporting_bad_events(folder: Path | str) -> Iterator[None]:
    """Wrap code that interprets the saved events of the run in ``folder``. Their data is not checked when it is read.

    Raises:
        BadEventError: If the block fails on a missing key, or on a value of the wrong type or size.
    """
    try:
        yield
    except (AlteredRunError, FormatError):
        raise
    except (LookupError, TypeError, ValueError, AttributeError, ArithmeticError) as error:
        raise BadEventError(
            f"{Path(folder) / 'events.jsonl'}: an event's data does not fit its kind "
            f"({repr(error)[:200]}): the log is damaged, or is from another version of Fenceline. "
            "If it is neither, report this with FENCELINE_DEBUG=1"
        ) from error


def read_run_facts(folder: Path, for_replay: bool = False) -> dict[str, Any]:
    """Return the mapping in the run.json of ``folder``. Each known key that is present has its proper type.

    A secret is masked. ``for_replay`` returns it so that ``saved_secrets.reveal`` gives its value.

    Raises:
        OSError: See ``read_run_file``.
        ValueError: If the file is not JSON, a key has the wrong type, or the run has a newer format.
    """
    facts: dict[str, Any] = parse_json(read_run_file(folder, "run.json"))
    try:
        _Facts.model_validate(facts)
    except ValidationError as error:
        raise ValueError(errors_text(str(folder / "run.json"), error)) from error
    stamp = {FORMAT_KEY: facts.pop(FORMAT_KEY)} if FORMAT_KEY in facts else {}
    return dict(RUNS.upgraded(stamp | {"facts": facts}, str(folder / "run.json"), [], for_replay)["facts"])


def upgraded_topology(folder: Path, topology: Document, events: list[Event], for_replay: bool) -> Document:
    """Return the unvalidated ``topology`` of the run in ``folder`` in today's format, and convert its ``events``.

    For ``for_replay``, see ``read_run_facts``.

    Raises:
        FormatError: If the run has a newer format.
    """
    stamp = {}
    with suppress(OSError, ValueError, LookupError, TypeError):  # a log can be judged without its run.json
        stamp[FORMAT_KEY] = parse_json(read_run_file(folder, "run.json"))[FORMAT_KEY]
    return dict(RUNS.upgraded(stamp | {"topology": topology}, str(folder), events, for_replay)["topology"])


def run_hashes(folder: Path) -> dict[str, str]:
    """Return {file name: SHA-256} for the files in ``folder`` that the judge reads.

    Missing files are left out: a campaign removes the logs of the episodes that passed.

    Raises:
        OSError: See ``read_run_file``.
    """
    hashes = {}
    for name in _HASHED_FILES:
        with suppress(FileNotFoundError), regular_file(run_file(folder, name), MAX_EVENT_LOG_BYTES).open("rb") as file:
            hashes[name] = hashlib.file_digest(file, "sha256").hexdigest()
    return hashes


def check_hashes(folder: Path) -> None:
    """Compare the log and the topology in ``folder`` with the hashes that the run saved when it ended.

    A run that is still going on or was killed has none. It cannot pass, because its log has no end.

    Raises:
        AlteredRunError: If a file was changed, or the hashes were removed.
        OSError: If one of the two files is there, but cannot be read.
    """
    try:
        saved = read_run_facts(folder).get("sha256")
    except FormatError:
        raise
    except (OSError, ValueError):
        saved = None
    if saved is None:
        with suppress(FileNotFoundError):
            if _HASHED_TEXT.search(read_run_file(folder, "events.jsonl", MAX_EVENT_LOG_BYTES)):
                raise AlteredRunError(f"{folder / 'run.json'} is missing or damaged, or has lost its hashes (sha256)")
        return
    for name, actual in run_hashes(folder).items():
        if saved.get(name) != actual:
            raise AlteredRunError(f"{folder / name} was changed, and does not match its hash in run.json")


def record_name(folder: Path) -> None:
    """Save the name of a new run's or campaign's ``folder`` in it. Raise OSError if that fails."""
    replace_file(folder / NAME_FILE, folder.name)


def original_name(folder: Path) -> str:
    """Return the name that ``record_name`` saved, or else that of ``folder``. Raise OSError if it is unreadable."""
    return read_run_file(folder, NAME_FILE).decode(errors="replace") if (folder / NAME_FILE).exists() else folder.name


def without_repetition(test_id: str) -> str:
    """Return the id of a repeated test without its number: test_x for test_x[2], test_x[web] for test_x[web-2]."""
    return re.sub(r"\[\d+\]$|-\d+(?=\]$)", "", test_id)

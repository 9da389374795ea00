"""``fenceline doctor``: the checks of the host, and what they come to."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from fenceline.host import checks as of_host
from fenceline.host.checks import BUILD, RUN, Check, State
from fenceline.host.info import Host
from fenceline.machines.drivers import DRIVERS


def all_checks() -> tuple[Callable[[Host], Check], ...]:
    """Those of the host, and those of the drivers of machines that are installed."""
    return (
        of_host.root,
        of_host.tun,
        of_host.sandbox,
        *of_host.PROGRAMS,
        *(check for kind in DRIVERS.values() for check in kind.checks()),
        of_host.netem,
        of_host.image,
        *of_host.SPACES,
        of_host.memory,
        of_host.cores,
        of_host.packages,
        of_host.journals,
        of_host.without_root,
    )


@dataclass(frozen=True, slots=True)
class Examination:
    """All checks; the ``drivers`` that work, and how; ``is_ready`` for a run whose driver nobody names."""

    checks: tuple[Check, ...]
    drivers: tuple[str, ...]
    is_ready: bool


def examine(host: Host, checks: Iterable[Callable[[Host], Check]] | None = None) -> Examination:
    """Runs ``checks``, by default all. An image that is there needs no tools to build it."""
    done = [check(host) for check in (all_checks() if checks is None else checks)]
    if host.image() is not None:
        done = [replace(check, needed_by=()) if check.needed_by == (BUILD,) else check for check in done]
    lacking = {part for check in done if check.state is State.MISSING for part in check.needed_by}
    working = [] if lacking & {RUN, BUILD} else [kind for name, kind in DRIVERS.items() if name not in lacking]
    return Examination(tuple(done), tuple(kind.works_as(done) for kind in working),
                       not all(kind.has_own_time for kind in working))


def missing_packages(found: Examination) -> list[str]:
    """The Debian packages that bring what is missing."""
    return sorted({name for check in found.checks if check.state is State.MISSING for name in check.packages})


def report(found: Examination) -> str:
    """The examination as text: a line a check, and what it comes to."""
    width = max(len(check.name) for check in found.checks)
    lines = []
    for check in found.checks:
        lines.append(f"{check.state:<8} {check.name:<{width}}  {check.text}")
        if check.fix:
            only = " (not needed now)" if not check.needed_by else "".join(
                f" (only for --driver={name})" for name in check.needed_by if name in DRIVERS)
            lines.append(f"{'':<8} {'':<{width}}  -> {check.fix}{only}")
    lines.append("")
    if len(lacking := missing_packages(found)) > 1:
        lines.append(f"all that is missing of Debian's packages: apt-get install {' '.join(lacking)}")
    lines.append(f"drivers that work: {', '.join(found.drivers) or 'none'}")
    if not found.is_ready:
        lines.append("not ready: see what is missing above; the lines with -> say what to do about it")
    return "\n".join(lines)

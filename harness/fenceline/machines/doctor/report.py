"""``fenceline doctor``: runs the host checks and formats the report."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from fenceline.machines.doctor import checks as host_checks
from fenceline.machines.doctor.checks import BUILD, RUN, Check, State
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.drivers import DRIVERS


def all_checks() -> tuple[Callable[[HostInfo], Check], ...]:
    """Return the general host checks and those of every installed driver."""
    return (
        host_checks.check_root,
        host_checks.check_tun,
        host_checks.check_sandbox,
        *host_checks.PROGRAM_CHECKS,
        *(check for kind in DRIVERS.values() for check in kind.checks()),
        host_checks.check_netem,
        host_checks.check_image,
        host_checks.check_mirror,
        *host_checks.SPACE_CHECKS,
        host_checks.check_memory,
        host_checks.check_cores,
        host_checks.check_ansible,
        host_checks.check_python_packages,
        host_checks.check_journals,
        host_checks.check_rootless,
    )


@dataclass(frozen=True, slots=True)
class DoctorReport:
    """The results of all checks.

    Attributes:
        drivers: The usable drivers with their mode, such as "libvirt (kvm)".
        is_ready: Whether a run can start without an explicit ``--driver``.
    """

    checks: tuple[Check, ...]
    drivers: tuple[str, ...]
    is_ready: bool


def run_checks(host: HostInfo, checks: Iterable[Callable[[HostInfo], Check]] | None = None) -> DoctorReport:
    """Run ``checks``, by default all of them. The build tools are not required if the image already exists."""
    results = [check(host) for check in (all_checks() if checks is None else checks)]
    if host.image() is not None:
        results = [replace(check, needed_by=()) if check.needed_by == (BUILD,) else check for check in results]
    blocked = {activity for check in results if check.state is State.MISSING for activity in check.needed_by}
    usable_drivers = [] if blocked & {RUN, BUILD} else [kind for name, kind in DRIVERS.items() if name not in blocked]
    return DoctorReport(
        checks=tuple(results),
        drivers=tuple(kind.describe_mode(results) for kind in usable_drivers),
        # A driver in virtual time is never selected automatically.
        is_ready=not all(kind.uses_virtual_time for kind in usable_drivers),
    )


def missing_packages(report: DoctorReport) -> list[str]:
    """Return the Debian packages that supply the missing requirements."""
    return sorted({name for check in report.checks if check.state is State.MISSING for name in check.packages})


def format_report(report: DoctorReport) -> str:
    """Format the report: one line per check, then a summary."""
    width = max(len(check.name) for check in report.checks)
    lines = []
    for check in report.checks:
        lines.append(f"{check.state:<8} {check.name:<{width}}  {check.text}")
        if check.fix:
            scope_note = (
                " (not needed now)"
                if not check.needed_by
                else "".join(f" (only for --driver={name})" for name in check.needed_by if name in DRIVERS)
            )
            lines.append(f"{'':<8} {'':<{width}}  -> {check.fix}{scope_note}")
    lines.append("")
    if len(packages := missing_packages(report)) > 1:
        lines.append(f"to install all missing Debian packages: apt-get install {' '.join(packages)}")
    lines.append(f"drivers that work: {', '.join(report.drivers) or 'none'}")
    if not report.is_ready:
        lines.append("not ready: see the missing items above; each line with -> gives the fix")
    return "\n".join(lines)

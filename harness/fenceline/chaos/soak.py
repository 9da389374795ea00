"""A soak: one cluster for hours, never rebuilt, looked at after every episode; what grows is told, and how surely.

What a boot begins anew (memory, open files) is compared within one boot only. With many series some would grow by
chance: a trend counts where its p, times the number of series, is below 5 % (Bonferroni).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError, UnreadableOutput
from fenceline.report.trend import LEAST, Sample, trend

_SURELY = 0.05
#: A guest answers within so many seconds (longer where machines are emulated).
_ANSWERS_WITHIN = 30.0
#: Prints the boot's id; memory (KiB) and open files of the processes called $daemons; the bytes of /var/log.
_LOOK = """cat /proc/sys/kernel/random/boot_id
memory=0 files=0
for place in /proc/[0-9]*; do
  name=; read -r name < $place/comm
  case " $daemons " in *" $name "*)
    set -- $(cat $place/statm); memory=$((memory + ${2:-0} * $(getconf PAGESIZE) / 1024))
    set -- $place/fd/*; files=$((files + $#));;
  esac
done 2>/dev/null
echo $memory $files
du -sb /var/log | cut -f1"""
MEMORY, FILES, LOGS = "memory of the cluster software, KiB", "open files of the cluster software", "logs, bytes"
EPOCHS, FAILOVER = "configuration epochs", "failover time, s"


@dataclass
class Soak:
    """What was seen of one cluster; each sample is a line of ``path`` (CSV) at once."""

    path: Path
    series: dict[str, list[Sample]] = field(default_factory=dict)
    #: For so long (s of the cluster's clock) it has been looked at.
    lasted_s: float = 0.0
    _begun_s: float | None = None

    def __post_init__(self) -> None:
        self.path.write_text("hours,what,value,block\n")

    def hours(self, now_s: float) -> float:
        """How long it has been going on at ``now_s`` of the cluster's clock, since this was first asked."""
        if self._begun_s is None:
            self._begun_s = now_s
        self.lasted_s = now_s - self._begun_s
        return self.lasted_s / 3600

    def take(self, cluster: Any, hours: float, failovers_s: Sequence[float]) -> list[str]:
        """Looks at ``cluster``, which has stood for so many ``hours`` and whose last episode had these failovers;
        returns why what could not be looked at.

        Raises:
            OSError: the file can't be written.
        """
        problems = []
        for node in cluster.topology.cluster_nodes:
            try:
                boot, memory, files, logs = look(cluster, node)
            except FencelineError as error:
                problems.append(f"{node}: {error.message}")
                continue
            self._add(f"{node}: {MEMORY}", Sample(hours, memory, boot))
            self._add(f"{node}: {FILES}", Sample(hours, files, boot))
            self._add(f"{node}: {LOGS}", Sample(hours, logs))
        try:
            epoch = cluster.stack.epoch()
            if epoch is not None:
                self._add(EPOCHS, Sample(hours, epoch))
        except FencelineError as error:
            problems.append(f"{EPOCHS}: {error.message}")
        for seconds in failovers_s:
            self._add(FAILOVER, Sample(hours, seconds))
        return problems

    def _add(self, what: str, sample: Sample) -> None:
        self.series.setdefault(what, []).append(sample)
        with self.path.open("a") as file:
            file.write(f'{sample.at:.4f},"{what}",{sample.value:g},{sample.block}\n')

    def told(self) -> list[str]:
        """A line for each series: whether it grows or shrinks, by how much an hour, and how surely."""
        return [f"{what}: {_words(samples, len(self.series))}" for what, samples in self.series.items()]


def _words(samples: Sequence[Sample], series: int) -> str:
    span = f"{samples[0].value:g} to {samples[-1].value:g}"
    found = trend(samples)
    if found is None:
        return f"{span}; {len(samples)} samples are too few to tell a trend ({LEAST} that can be compared)"
    how = f"n={found.n}, p={found.p:.2g}"
    if found.p * series >= _SURELY:
        return f"{span}; no trend ({how})"
    within = " within a boot" if len({sample.block for sample in samples}) > 1 else ""
    return f"{span}; {'GROWS' if found.slope > 0 else 'shrinks'} by {abs(found.slope):.4g} an hour{within} ({how})"


def look(cluster: Any, node: str) -> tuple[str, int, int, int]:
    """``node``'s boot, the memory (KiB) and the open files of its cluster software, and the bytes of its logs.

    Raises:
        FencelineError: it could not be asked.
        Unreadable: what it answered is no such thing.
    """
    names = " ".join(sorted(set(cluster.stack.daemons.values())))
    out = cluster.session(node).run(f"daemons='{names}'\n{_LOOK}",
                                    within=_ANSWERS_WITHIN * cluster.driver.slowdown).out
    try:
        boot, memory, files, logs = out.split()
        return boot, int(memory), int(files), int(logs)
    except ValueError as error:
        raise UnreadableOutput(f"{node} was asked for its memory and files, and answered {out[:80]!r}") from error

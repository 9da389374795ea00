"""A soak test samples one cluster after every chaos episode, and reports which figures grow, such as memory use.

Memory and open files are compared only within one boot. With many series, some would grow by chance, so a trend counts
only if its p-value times the number of series is below 5 % (the Bonferroni correction).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError, UnreadableOutput
from fenceline.core.paths import replace_file
from fenceline.report.stats import Duration
from fenceline.report.trend import MIN_SAMPLES, Sample, trend

_ALPHA = 0.05
#: The timeout of ``_SAMPLE_SCRIPT``. It is scaled up for emulated machines.
_COMMAND_TIMEOUT_S = 30.0
#: Prints the boot id, the memory (KiB) and open files of the processes named in $daemons, and the size of /var/log.
_SAMPLE_SCRIPT = """cat /proc/sys/kernel/random/boot_id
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
    """The samples of one cluster. Each sample is appended to the CSV file ``path`` at once."""

    path: Path
    series: dict[str, list[Sample]] = field(default_factory=dict)
    #: The time from the first sample to the last, on the cluster's clock.
    elapsed_s: float = 0.0
    _start_s: float | None = None

    def __post_init__(self) -> None:
        replace_file(self.path, "hours,what,value,block,is_lower_bound\n")

    def hours(self, now_s: float) -> float:
        """Return the hours since the first call. ``now_s`` is the time on the cluster's clock."""
        if self._start_s is None:
            self._start_s = now_s
        self.elapsed_s = now_s - self._start_s
        return self.elapsed_s / 3600

    def sample(self, cluster: Cluster, hours: float, failovers: Sequence[Duration]) -> list[str]:
        """Sample ``cluster`` at the time ``hours``, and add the failover times of its last episode.

        Returns:
            A message for each value that could not be read.

        Raises:
            OSError: If the file cannot be written.
        """
        problems = []
        for node in cluster.topology.cluster_nodes:
            try:
                boot, memory, files, logs = sample_node(cluster, node)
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
        for failover in failovers:
            self._add(FAILOVER, Sample(hours, failover.seconds, is_lower_bound=not failover.is_over))
        return problems

    def _add(self, name: str, sample: Sample) -> None:
        self.series.setdefault(name, []).append(sample)
        with self.path.open("a") as file:
            file.write(f'{sample.at:.4f},"{name}",{sample.value:g},{sample.block},{sample.is_lower_bound:d}\n')

    def trends(self) -> list[str]:
        """Return a line for each series, with its trend per hour and the trend's significance."""
        return [f"{name}: {_trend_text(samples, len(self.series))}" for name, samples in self.series.items()]


def _trend_text(samples: Sequence[Sample], series_count: int) -> str:
    span = " to ".join(f"{'≥ ' if end.is_lower_bound else ''}{end.value:g}" for end in (samples[0], samples[-1]))
    if bounds := sum(sample.is_lower_bound for sample in samples):
        span += f"; lower bounds ({bounds} of {len(samples)}) may hide growth"
    fitted = trend(samples)
    if fitted is None:
        return f"{span}; {len(samples)} samples are too few for a trend, which needs {MIN_SAMPLES} comparable ones"
    significance = f"n={fitted.n}, p={fitted.p:.2g}"
    if fitted.p * series_count >= _ALPHA:
        return f"{span}; no trend ({significance})"
    within = " within a boot" if len({sample.block for sample in samples}) > 1 else ""
    return (
        f"{span}; {'GROWS' if fitted.slope > 0 else 'shrinks'} by {abs(fitted.slope):.4g} an hour{within} "
        f"({significance})"
    )


def sample_node(cluster: Cluster, node: str) -> tuple[str, int, int, int]:
    """Return a node's boot id, the memory (KiB) and open files of its cluster software, and its log size in bytes.

    Raises:
        FencelineError: If the command fails, or its output is malformed.
    """
    names = " ".join(sorted(set(cluster.stack.daemons.values())))
    out = cluster.session(node).run(f"daemons='{names}'\n{_SAMPLE_SCRIPT}", within=_COMMAND_TIMEOUT_S).out
    try:
        boot, memory, files, logs = out.split()
        return boot, int(memory), int(files), int(logs)
    except ValueError as error:
        raise UnreadableOutput(
            f"{node}: unexpected output when sampling its memory and open files: {out[:80]!r}"
        ) from error

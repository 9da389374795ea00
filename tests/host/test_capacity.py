"""The cores and the memory that a process may use."""

import os

import pytest

from fenceline.host.capacity import usable_cores, usable_memory

GIB = 2**30


@pytest.fixture
def host(tmp_path, monkeypatch):
    """Return a function that writes files on a host with 64 CPUs and 100 GiB."""
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)))

    def write(files):
        for name, text in ({"proc/meminfo": f"MemTotal: 1 kB\nMemAvailable: {100 * 2**20} kB\n"} | files).items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        return tmp_path

    return write


def test_without_limits_the_whole_host_counts(host):
    root = host(
        {
            "proc/self/cgroup": "0::/a\n",
            "sys/fs/cgroup/a/cpu.max": "max 100000\n",
            "sys/fs/cgroup/a/memory.max": "max\n",
        }
    )
    assert (usable_cores(root), usable_memory(root)) == (64, 100 * GIB)


def test_the_limits_of_an_ancestor_in_cgroup_2_count(host):
    root = host(
        {
            "proc/self/cgroup": "0::/pod/job\n",
            "sys/fs/cgroup/pod/cpu.max": "250000 100000\n",
            "sys/fs/cgroup/pod/memory.max": f"{4 * GIB}\n",
        }
    )
    assert (usable_cores(root), usable_memory(root)) == (2, 4 * GIB)


def test_a_container_with_cgroup_1_has_its_limits_in_the_top_folder(host):
    root = host(
        {
            "proc/self/cgroup": "4:cpu,cpuacct:/docker/1\n3:memory:/docker/1\n",
            "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": "50000\n",
            "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
            "sys/fs/cgroup/memory/memory.limit_in_bytes": f"{2 * GIB}\n",
        }
    )
    assert (usable_cores(root), usable_memory(root)) == (1, 2 * GIB)

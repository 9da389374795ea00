"""A running cluster, and a controller that reaches it with nothing but SSH, from inside its network namespace."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from fenceline.attach import settings
from fenceline.attach.ssh import CONFIG_VARIABLE
from fenceline.machines.uml.kernel import KERNEL_VARIABLE
from fenceline.model.load import dump_topology, load_with_overrides
from fenceline.model.topology import Topology

FENCELINE = str(Path(sys.executable).with_name("fenceline"))
_TIMEOUT_S = 900
_FEATURE = "features/live.feature"
_VOUCH = Path(__file__).with_name("vouch.py")


def run(*command: str | Path, cwd: Path | None = None, timeout_s: float = _TIMEOUT_S) -> str:
    """Return the output of ``command``. Raise ``RuntimeError`` with it if the command fails."""
    result = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=timeout_s, check=False)
    if result.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}")
    return result.stdout


def product_commit() -> str:
    """Return the commit, with "+" if the product has uncommitted changes."""
    root = Path(__file__).parents[2]
    is_changed = bool(run("git", "status", "--porcelain", "harness", cwd=root))
    return run("git", "rev-parse", "--short", "HEAD", cwd=root).strip() + "+" * is_changed


class Site:
    """The cluster ``name`` with ``topology``. Its run and the controller's project are in ``folder``."""

    def __init__(self, name: str, topology: Topology, folder: Path) -> None:
        self.name, self.topology, self.folder, self.project = name, topology, folder, folder / "project"
        self.service = next(iter(topology.services))
        self._environment = [f"FENCELINE_STATE={folder / 'state'}"]

    @property
    def run_folder(self) -> Path:
        """The folder with the cluster's own event log."""
        return next(self.folder.glob("runs/*-up-*"))

    def on_node(self, node: str, script: str, timeout_s: float = _TIMEOUT_S) -> str:
        """Return the output of a shell ``script`` that runs on ``node``, without the controller's knowledge."""
        return run(FENCELINE, "cluster", "ssh", "-c", self.name, node, script, timeout_s=timeout_s)

    def inject(self, fault: str) -> None:
        """Inject ``fault`` ("NAME KEY=VALUE ..."), without the controller's knowledge."""
        run(FENCELINE, "cluster", "fault", "inject", "-c", self.name, *fault.split())

    def on_controller(self, *command: str) -> list[str]:
        """Return the command line that runs ``command`` as the controller, which has its own journals."""
        return [FENCELINE, "cluster", "exec", "-c", self.name, "--", "env", *self._environment, *command]

    def ssh_settings(self) -> str:
        """Return the controller's ssh_config."""
        return run(*self.on_controller("sh", "-c", f"cat ${CONFIG_VARIABLE}"))

    def use_ssh_settings(self, text: str) -> None:
        """Put ``text`` at the top of the controller's ssh_config."""
        (path := self.folder / "ssh_config").write_text(text + self.ssh_settings())
        self._environment.append(f"{CONFIG_VARIABLE}={path}")

    def attach(self, user: str = "root", options: Sequence[str] = ()) -> None:
        """Create the project, with the same failover budget as the cluster's own topology."""
        members = [f"{user}@{node}" for node in self.topology.cluster_nodes]
        budget = f"--budget={self.topology.services[self.service].failover_budget:g}"
        run(*self.on_controller(FENCELINE, "attach", *members, budget, "--into", str(self.project), *options))
        self.vouch()

    def vouch(self) -> None:
        """Vouch for the cluster's fence devices as they are now."""
        if self.topology.fencing.method != "none":
            print(run(*self.on_controller(sys.executable, "-P", str(_VOUCH)), cwd=self.project), end="", flush=True)

    @contextlib.contextmanager
    def edited(self, name: str = settings.FILE) -> Iterator[dict[str, Any]]:
        """Yield the content of the project's YAML file ``name``, and save it afterwards."""
        path = self.project / name
        content = yaml.safe_load(path.read_text())
        yield content
        path.write_text(yaml.safe_dump(content, sort_keys=False))

    def live_command(self, title: str, steps: str) -> list[str]:
        """Write a scenario, and return the command that runs it in the project's folder.

        In ``steps``, {service} stands for the service's name in the project.
        """
        written = settings.load_settings(self.project)
        steps = 'Given the topology "{topology}" is up and "{service}" is answering\n' + textwrap.dedent(steps).strip()
        steps = steps.format(topology=written.topology, service=next(iter(written.services)))
        (self.project / _FEATURE).write_text(f"Feature: Live\n  Scenario: {title}\n{textwrap.indent(steps, '    ')}\n")
        return self.on_controller(sys.executable, "-m", "pytest", _FEATURE, "--driver=attach", "--live", "--yes", "-q")


@contextlib.contextmanager
def running_site(
    folder: Path, topology_name: str, overrides: Mapping[str, Any], options: Sequence[str] = ("--driver=uml",)
) -> Iterator[Site]:
    """Start a topology with ``overrides``, and take it down afterwards. ``options`` are for `fenceline cluster up`."""
    folder.mkdir(parents=True)
    topology = load_with_overrides(topology_name, (), dict(overrides), folder.name)
    (path := folder / f"{topology.name}.yaml").write_text(dump_topology(topology))
    site = Site(f"site-{os.getpid()}-{folder.name}", topology, folder)
    # The kernel in Debian's UML package has no packet filter.
    run(
        "env",
        f"{KERNEL_VARIABLE}=own",
        FENCELINE,
        "cluster",
        "up",
        path,
        "--name",
        site.name,
        "--runs-dir",
        folder / "runs",
        *options,
    )
    try:
        yield site
    finally:
        run(FENCELINE, "cluster", "down", site.name)

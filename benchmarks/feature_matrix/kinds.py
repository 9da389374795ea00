"""The five kinds of cluster. Each is a keepalived pair with ``advert_int 2`` that serves a page of nginx."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from benchmarks.attach.site import FENCELINE, Site, run
from benchmarks.feature_matrix.project import SERVICE, Project
from fenceline.attach import settings
from fenceline.machines.uml.kernel import KERNEL_VARIABLE
from fenceline.model.load import load_topology

_INPUTS = Path(__file__).with_name("inputs")
_NODES = ("web1", "web2")
_CONF = "/etc/keepalived/keepalived.conf"
#: The mistake that lint must find is that nothing tracks the check. This program for sed makes it.
_MISTAKE = "/^ *nginx_runs$/d"
_LINT_RULE = r"keepalived\.conf:\d+: error: .*\[keepalived-check-not-tracked\]"


class Kind:
    """A kind of cluster. Its first project is made once in ``folder``, and each cell gets a copy.

    ``cleanup`` takes down what it has started.
    """

    #: pytest's options that run a scenario on it, and those of `fenceline acceptance`.
    pytest_options: tuple[str, ...] = ("--driver=virtual",)
    acceptance_options: tuple[str, ...] = ("--driver=virtual", "--jobs=1")

    def __init__(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self._folder, self._cleanup = folder, cleanup

    def project(self, name: str) -> Project:
        """Return a new project for the cell ``name``."""
        original, copy = self._folder / "original", self._folder / name
        if not original.is_dir():
            self._create(new := _cleared(self._folder / "new"))
            new.rename(original)
        shutil.copytree(original, _cleared(copy))
        return Project(copy)

    def _create(self, root: Path) -> None:
        raise NotImplementedError

    def run_chaos(self, project: Project) -> None:
        """Run random faults of the profile "power"."""
        options = ("--profile=power", "--length=15s", "--seed=1", "--driver=virtual")
        project.fenceline("chaos", "run", project.topology, *options)

    def declare_records(self, project: Project, records: dict[str, Any]) -> None:
        """Tell ``project`` how clients write and read ``records``."""
        with project.edited_topology() as topology:
            topology["services"][SERVICE]["group"][1]["records"] = records

    def lint_mistake(self, project: Project) -> None:
        """Check that a mistake is found where the owner of this kind of cluster would look for it."""
        project.fenceline("lint", "config", shows="0 errors")
        run("sed", "-i", _MISTAKE, *project.root.glob("config/*/keepalived.conf"))
        project.fenceline("lint", "config", status=1, shows=_LINT_RULE)


class Generated(Kind):
    """Fenceline writes the configuration from a topology."""

    def _create(self, root: Path) -> None:
        _create_with_topology(root, "generated.yaml")

    def declare_records(self, project: Project, records: dict[str, Any]) -> None:
        shutil.copy(_INPUTS / "generated-with-resource.yaml", project.topology_file)
        super().declare_records(project, records)

    def lint_mistake(self, project: Project) -> None:
        project.fenceline("topology", "check", project.topology)
        with project.edited_topology() as topology:
            topology["stack"]["priorities"] = dict.fromkeys(_NODES, 150)
        project.fenceline("topology", "check", project.topology, status=2, shows=r"pair\.yaml:\d+: stack\.priorities")


class Adopted(Kind):
    """It runs the user's files."""

    def _create(self, root: Path) -> None:
        files, text = _cleared(self._folder / "files"), (_INPUTS / "keepalived.conf").read_text()
        for node, priority in zip(_NODES, ("priority 150", "priority 100"), strict=True):
            (files / node).mkdir(parents=True)
            (files / node / "keepalived.conf").write_text(text.replace("priority 150", priority))
        run(FENCELINE, "adopt", *_NODES, "--name=pair", "--budget=10s", "--into", root, cwd=files)


class Provisioned(Kind):
    """The user's script builds it."""

    def _create(self, root: Path) -> None:
        _create_provisioned(root)

    def declare_records(self, project: Project, records: dict[str, Any]) -> None:
        with project.edited_topology() as topology:
            topology["provision"]["applications"] = {SERVICE: {"records": records}}

    def lint_mistake(self, project: Project) -> None:
        run("sed", "-i", _MISTAKE, project.root / "keepalived.conf")
        project.fenceline("provision", project.topology, "--force", shows=_LINT_RULE)


class VirtualCopy(Kind):
    """`fenceline attach` reads the files of the provisioned cluster, which runs in real time."""

    def _create(self, root: Path) -> None:
        with _running_pair(self._folder / "site") as site:
            site.attach()
            site.project.rename(root)


class Live(Kind):
    """The faults hit that cluster itself."""

    pytest_options = ("--driver=attach", "--live", "--yes")
    acceptance_options = ("--live", "--yes")
    _site: Site | None = None

    def project(self, name: str) -> Project:
        if self._site is None:
            self._site = self._cleanup.enter_context(_running_pair(self._folder / "site"))
            self._site.attach()
        shutil.copytree(self._site.project, copy := _cleared(self._folder / name))
        return Project(copy, tuple(self._site.on_controller()))

    def run_chaos(self, project: Project) -> None:
        test = project.write_scenario('When chaos of the profile "power" runs for 60 seconds, seed 1')
        project.pytest(test, *self.pytest_options)

    def declare_records(self, project: Project, records: dict[str, Any]) -> None:
        path = project.root / settings.FILE
        content = yaml.safe_load(path.read_text())
        content["services"][SERVICE]["records"] = records
        path.write_text(yaml.safe_dump(content, sort_keys=False))

    def lint_mistake(self, project: Project) -> None:
        assert self._site is not None
        for node in _NODES:
            self._site.on_node(node, f"sed -i.right '{_MISTAKE}' {_CONF}")
        try:
            project.fenceline("attach", *(f"root@{node}" for node in _NODES), "--into=again", shows=_LINT_RULE)
        finally:
            for node in _NODES:
                self._site.on_node(node, f"mv {_CONF}.right {_CONF}")


KINDS: dict[str, type[Kind]] = {
    "generated": Generated,
    "adopted": Adopted,
    "provisioned": Provisioned,
    "copy": VirtualCopy,
    "live": Live,
}


def _cleared(folder: Path) -> Path:
    """Remove what an earlier attempt has left at ``folder``, and return it."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.with_suffix(".log").unlink(missing_ok=True)
    folder.parent.mkdir(parents=True, exist_ok=True)
    return folder


def _create_with_topology(root: Path, name: str) -> None:
    run(FENCELINE, "init", root)
    for old in root.glob("topologies/*.yaml"):
        old.unlink()
    shutil.copy(_INPUTS / name, root / "topologies/pair.yaml")


def _create_provisioned(root: Path) -> None:
    _create_with_topology(root, "provisioned.yaml")
    for name in ("build.sh", "keepalived.conf"):
        shutil.copy(_INPUTS / name, root)
    run(FENCELINE, "provision", "pair", cwd=root)


@contextlib.contextmanager
def _running_pair(folder: Path) -> Iterator[Site]:
    """Start the provisioned cluster in real time, and take it down afterwards."""
    root = _cleared(folder) / "source"
    _create_provisioned(root)
    site = Site(f"matrix-{os.getpid()}", load_topology("pair", [root / "topologies"]), folder)
    options = ("--name", site.name, "--runs-dir", folder / "runs", "--driver=uml")
    # The kernel in Debian's UML package has no packet filter.
    run("env", f"{KERNEL_VARIABLE}=own", FENCELINE, "cluster", "up", "pair", *options, cwd=root)
    try:
        yield site
    finally:
        run(FENCELINE, "cluster", "down", site.name)

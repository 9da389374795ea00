"""Boots blank machines, lets the user's playbook or script build the cluster, and puts the disks into the cache.

The work is done in a draft folder, which one rename turns into the result. See ``fenceline.model.provision_cache``.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import secrets
import shutil
import tempfile
from concurrent.futures import Executor, ThreadPoolExecutor
from pathlib import Path

from fenceline.bring_up.cached_disks import copy_disk, package_list
from fenceline.bring_up.cluster import ClusterOptions, ProvisionedCluster
from fenceline.bring_up.guests import Guests
from fenceline.bring_up.on_demand import ProvisionError
from fenceline.core import lock
from fenceline.core.cache import file_sizes
from fenceline.core.errors import HostError, MachineError
from fenceline.core.masking import KnownSecrets
from fenceline.core.paths import create_file
from fenceline.core.progress import Progress
from fenceline.host import rootless
from fenceline.host.namespace import leave_network_namespace
from fenceline.machines.image.apt import release_sources
from fenceline.machines.image.guest_image import DRAFT_PREFIX, builder_lock, remove_tree
from fenceline.machines.kinds import WritesRootDisks, kinds_with
from fenceline.machines.protocol import Power
from fenceline.model.addressing import harness_address
from fenceline.model.provision import Provision, provision_store
from fenceline.model.provision_cache import RESULT, ProvisionResult, file_hashes, input_files, read_result
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.provision import mirror_proxy
from fenceline.provision.discovery import discover
from fenceline.provision.runner import SCRIPT_SSH_CONFIG, Runner, require_programs, search_paths
from fenceline.provision.user_secrets import configured_secrets, vault_values

#: The cache keeps this many results, the most recently used ones. Each machine's disk takes about 1 GiB.
KEPT_RESULTS = 8
_SPACE_PER_MACHINE_BYTES = 2 * 2**30
_SHUTDOWN_TIMEOUT_S = 300.0
_APT_SETTINGS = "/etc/apt/apt.conf.d/fenceline-proxy"
#: Prints the services that run although nothing would start them at boot. Pacemaker gives a drop-in to its own.
_NOT_ENABLED = """\
for unit in $(systemctl list-units --plain --no-legend --type=service --state=running | cut -d' ' -f1); do
    [ "$(systemctl is-enabled $unit)" != disabled ] || [ -e /run/systemd/system/$unit.d/50-pacemaker.conf ] ||
        systemctl list-dependencies --all --plain multi-user.target | grep -qF " $unit" || echo $unit
done"""
#: The image has none of systemd's generators: {a command that prints what would need one: the consequence}.
_NEEDS_GENERATOR = {
    "findmnt --fstab --noheadings --output TARGET --options nonoauto | grep -vx /": (
        "/etc/fstab on {}: it is mounted later than on a stock host"
    ),
    "for name in $(ls /etc/rc2.d | sed -n 's/^S..//p'); do systemctl cat $name >/dev/null || echo $name; done": (
        "init scripts without a systemd unit on {}: they do not run at boot"
    ),
}
#: Without the marker, the next boot unpacks the seed's files for the driver and the stack that are used then.
_CLEAN_UP = f"rm -f {_APT_SETTINGS} {SCRIPT_SSH_CONFIG} /var/lib/fenceline/seeded; apt-get clean; fstrim / || true"


def build(blank: Topology, progress: Progress, force: bool) -> None:
    """Put the result of the ``provision`` of ``blank`` into the cache, unless it is there and ``force`` is false.

    Raises:
        FencelineError: If that fails. The cache is unchanged then.
    """
    provision, store = blank.provision, provision_store()
    assert provision is not None
    require_programs(provision)
    store.mkdir(0o700, parents=True, exist_ok=True)  # the disks contain the playbook's secrets
    with builder_lock(store, progress, "provisioned disks"):
        if read_result(provision) and not force:  # another process has built it during the wait
            return
        _require_unused(provision)
        for stale in store.glob(f"{DRAFT_PREFIX}*"):
            remove_tree(stale)
        if shutil.disk_usage(store).free < (needed := _SPACE_PER_MACHINE_BYTES * len(blank.nodes)):
            raise HostError(f"provisioning needs {needed // 2**30} GiB in {store}: free some, or set FENCELINE_CACHE")
        draft = Path(tempfile.mkdtemp(prefix=DRAFT_PREFIX, dir=store))
        try:
            _build_draft(blank, provision, draft, progress)
            _publish(draft, provision)
        finally:
            remove_tree(draft)
        _remove_oldest(store)
    progress(f"{blank.name} is provisioned: {provision.folder}")


def _build_draft(blank: Topology, provision: Provision, draft: Path, progress: Progress) -> None:
    inputs, paths = file_hashes(input_files(provision)), search_paths(provision)
    images = Guests(blank, (), progress).images
    releases = {node: blank.guest_of(node).release for node in blank.provisioned_nodes}
    archives = {
        release: mirror_proxy.archives(release_sources(release)) for release in dict.fromkeys(releases.values())
    }
    logs = provision.folder.with_suffix(".logs")
    remove_tree(logs)
    logs.mkdir()
    with _host_network_thread() as executor:
        options = ClusterOptions(next(iter(kinds_with(WritesRootDisks))), root_disks=draft)
        cluster = ProvisionedCluster(blank, EventLog(), logs / "consoles", options, progress)
        try:
            cluster.up()
            user_secrets = vault_values(provision, paths, cluster.folder)
            cluster.log.mask = KnownSecrets(user_secrets).mask
            listener = cluster.fabric.tcp_socket()
            listener.bind((str(harness_address(blank, blank.networks_with("management")[0])), mirror_proxy.PORT))
            mirrors = {name: uri for each, _ in archives.values() for name, uri in each.items()}
            with mirror_proxy.serving(listener, mirrors, executor):
                for node, release in releases.items():
                    _prepare(cluster, node, archives[release][1], listener.getsockname())
                progress(f"running {provision.program}; log: {logs / 'output.log'}")
                not_tested = Runner(cluster, logs / "output.log", progress).run()
                _require_same_inputs(provision, inputs)
                with progress.step("discovering the cluster"):
                    found = discover(cluster, progress)
            user_secrets |= configured_secrets(cluster, found.files)
            for command, consequence in _NEEDS_GENERATOR.items():
                if nodes := [node for node in releases if cluster.session(node).run(command, 120, check=False).out]:
                    not_tested.append(consequence.format(", ".join(nodes)))
            started = {node: _finish(cluster, node, draft) for node in releases}
            with progress.step("shutting the machines down"):
                _shut_down(cluster)
            for disk in (disk for machine in cluster.machines.values() for disk in machine.spec.disks):
                copy_disk(disk, draft / disk.name)
        finally:
            cluster.down()
    for name, text in found.files.items():
        create_file(draft, name, text, 0o600)
    not_tested += [*found.not_tested, *_started_text(started)]
    # A vault may also hold names, such as that of a service. Every run shows those in its topology.
    user_secrets -= {*blank.nodes, *re.findall(r"[\w./-]+", json.dumps(found.description))}
    result = ProvisionResult(
        build=secrets.token_hex(4),
        description=found.description | {"not_tested": not_tested},
        images={node: images[node].key for node in releases},
        secret=cluster.secret.hex(),
        user_secrets=sorted(user_secrets),
        started_units=started,
        search_paths=paths,
        budget=dataclasses.asdict(found.budget),
        sizes=file_sizes(draft, sorted(os.listdir(draft))),
    )
    create_file(draft, RESULT, result.model_dump_json(indent=1), 0o600)


def _host_network_thread() -> Executor:
    """Return an executor whose thread keeps the host's network.

    In a user namespace, the calling thread gives that network up: it could not return to it from the fabric.
    """
    executor = ThreadPoolExecutor(1)
    executor.submit(int).result()  # starts the thread
    if rootless.is_inside():
        leave_network_namespace()
    return executor


def _prepare(cluster: ProvisionedCluster, node: str, sources: str, proxy: tuple[str, int]) -> None:
    """Give ``node`` its apt sources, and wait until it has booted completely."""
    session = cluster.session(node)
    session.run("cat >/etc/apt/sources.list", text=sources)
    # A caching mirror may serve a Release file past its date. The proxy closes a connection after one request.
    settings = (
        f'http::Proxy "http://{proxy[0]}:{proxy[1]}"; http::Pipeline-Depth 0; Check-Valid-Until 0; Languages none;'
    )
    session.run(f"cat >{_APT_SETTINGS}", text=f"Acquire {{ {settings} }};\n")
    session.run("systemctl start fenceline-late.service multi-user.target", cluster.boot_deadline)


def _require_same_inputs(provision: Provision, before: dict[str, str]) -> None:
    after = file_hashes(input_files(provision))
    if changed := sorted(name for name in before | after if before.get(name) != after.get(name)):
        raise ProvisionError(
            f"{', '.join(changed[:5])} changed while {provision.program.name} ran, and nothing was cached: try again; "
            "if the playbook writes a file, list it under provision.ignore"
        )


def _finish(cluster: ProvisionedCluster, node: str, draft: Path) -> list[str]:
    """Remove what only provisioning needs from ``node``, and save its package list. Return its units to start."""
    session = cluster.session(node)
    packages = session.run("dpkg-query -Wf '${Package}=${Version}\\n'", 120).out
    create_file(draft, package_list(draft, node).name, packages)
    units = re.findall(r"^\w[\w@:.\\-]*\.service$", session.run(_NOT_ENABLED, 120).out, re.MULTILINE)
    session.run(_CLEAN_UP, 120)
    return units


def _started_text(started: dict[str, list[str]]) -> list[str]:
    units = dict.fromkeys(unit for names in started.values() for unit in names)
    return [
        f"the start of {unit} at boot: it is not enabled on "
        f"{', '.join(node for node, names in started.items() if unit in names)}, so Fenceline starts it"
        for unit in units
    ]


def _shut_down(cluster: ProvisionedCluster) -> None:
    """Shut all machines down cleanly: first those of the user together, then the storage hosts."""
    topology = cluster.topology
    for nodes in (topology.provisioned_nodes, topology.nodes_with("storage")):
        for node in nodes:
            with contextlib.suppress(MachineError):  # the connection may close before the command returns
                cluster.session(node).run("sync; systemctl poweroff --no-block", 120, check=False)
        machines = [cluster.machines[node] for node in nodes]
        cluster.poll(
            lambda machines=machines: all(machine.power() is Power.OFF for machine in machines),  # type: ignore[misc]
            _SHUTDOWN_TIMEOUT_S,
            f"{', '.join(nodes)} to shut down; their consoles are in {cluster.consoles}",
        )


def _require_unused(provision: Provision) -> None:
    if provision.folder.exists() and lock.is_in_use(provision.folder):
        raise ProvisionError(f"a cluster runs from the disks in {provision.folder}: take it down, and try again")


def _publish(draft: Path, provision: Provision) -> None:
    for path in draft.iterdir():
        os.chown(path, os.geteuid(), os.getegid())  # the sandbox's user has written the root disks
        path.chmod(0o444 if path.suffix == ".ext4" else 0o600)
        with path.open("rb") as file:  # a power cut must not leave incomplete disks under a valid name
            os.fsync(file.fileno())
    _require_unused(provision)
    remove_tree(provision.folder)
    draft.rename(provision.folder)


def _remove_oldest(store: Path) -> None:
    results = sorted(store.glob(f"*/{RESULT}"), key=lambda path: path.stat().st_mtime_ns, reverse=True)
    for result in results[KEPT_RESULTS:]:
        if not lock.is_in_use(result.parent):
            result.unlink()
            remove_tree(result.parent)
            remove_tree(result.parent.with_suffix(".logs"))

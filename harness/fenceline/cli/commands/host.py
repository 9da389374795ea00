"""The commands ``doctor``, ``image``, ``kernel``, ``cache`` and ``reap``."""

from __future__ import annotations

import argparse
import hashlib
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import absolute, log_progress
from fenceline.cli.commands.formatting import print_json
from fenceline.core.errors import HostError
from fenceline.core.project import current_project
from fenceline.lab import control

if TYPE_CHECKING:
    from fenceline.model.guest import Guest
    from fenceline.model.topology import Topology


def doctor(args: argparse.Namespace) -> int:
    """Print what this host supports and what is missing, or check a cloud image."""
    from fenceline.machines.doctor.host_info import HostInfo
    from fenceline.machines.doctor.report import format_report, run_checks

    if args.image:
        from fenceline.provision.image_check import check_image

        check_image(Path(args.image), args.firmware, lambda line: print(line, flush=True))
        return 0
    diagnosis = run_checks(HostInfo())
    if args.json:
        print_json(diagnosis)
    else:
        print(format_report(diagnosis))
    return 0 if diagnosis.is_ready else 1


def _guests(topologies: Sequence[Topology], debs: Sequence[str]) -> dict[str, tuple[Guest, frozenset[str]]]:
    """Return {recipe key: (guest, package groups)} for the fewest images that serve all ``topologies``."""
    from fenceline.machines.image.guest_image import recipe_key
    from fenceline.machines.image.rootfs import package_groups
    from fenceline.model.guest import Guest

    needs = [(guest, topology.package_groups) for topology in topologies for guest in topology.guests]
    guests: dict[str, tuple[Guest, frozenset[str]]] = {}
    # An image without additions comes first, because the others start from its layer.
    for base, groups in sorted(needs, key=lambda need: bool(need[0].packages)) or [(Guest(), None)]:
        if not base.image:
            key = recipe_key(guest := Guest(debs=absolute(debs)).merged_over(base))
            earlier = guests[key][1] if key in guests else frozenset()
            guests[key] = guest, earlier | (package_groups() if groups is None else groups)
    return guests


def _chosen_topologies(args: argparse.Namespace) -> list[Topology]:
    """Return the topologies that a command's arguments name. An empty list stands for the standard image."""
    from fenceline.model.load import load_with_overrides

    project = current_project()
    chosen = [load_with_overrides(name, project.topologies, None, "", args.release) for name in args.topologies]
    if args.project:
        from fenceline.scenario.project_topologies import project_topologies

        chosen += project_topologies(project, args.release)
    if args.release and not chosen:
        raise HostError("--release applies to topologies: name one, or add --project")
    return chosen


def image_build(args: argparse.Namespace) -> int:
    """Build the guest images of some topologies, or the standard image, unless they are cached."""
    from fenceline.machines.image.guest_image import ensure_image
    from fenceline.machines.image.store import disk_usage

    images = [ensure_image(log_progress, *need) for need in _guests(_chosen_topologies(args), args.deb).values()]
    for image in dict.fromkeys(images):
        print(
            f"path: {image.rootfs.parent}\nkey:  {image.key}\nsize: {disk_usage(image.rootfs.parent) / 2**20:.0f} MiB"
        )
    return 0


def image_prune(args: argparse.Namespace) -> int:
    """Remove the cached images that no known topology needs."""
    from fenceline.machines.image.guest_image import recipe_key, required_key
    from fenceline.machines.image.rootfs import ImageError
    from fenceline.machines.image.store import list_images, prune
    from fenceline.model.load import TopologyError, known_topologies, load_topology
    from fenceline.scenario.project_topologies import project_topologies

    project = current_project()
    try:
        topologies = [load_topology(str(path)) for path in known_topologies()] + project_topologies(project)
        wanted = {required_key(guest, topology.package_groups) for topology in topologies for guest in topology.guests}
        wanted |= {
            required_key(*need) for need in _guests(project_topologies(project, args.release), args.deb).values()
        }
    except (TopologyError, ImageError) as error:
        # A topology that cannot be read might need any image.
        raise HostError(f"nothing is removed: {error}") from error
    images = list_images({recipe_key(), *wanted})
    removed = [] if args.dry_run else [image.key for image in prune(images)]
    if args.json:
        print_json({"images": images, "removed": removed})
        return 0
    for image in images:
        state = image.keep_reason or (
            "removed" if image.key in removed else "would be removed" if args.dry_run else "in use"
        )
        day = datetime.fromtimestamp(image.used_ns / 1e9).astimezone().strftime("%Y-%m-%d")
        print(f"{image.key}  {image.release:<8}  {image.size / 2**20:5.0f} MiB  last used {day}  {state}")
    freed = sum(image.size for image in images if not image.keep_reason and (args.dry_run or image.key in removed))
    print(
        f"{'would free' if args.dry_run else 'freed'}: {freed / 2**20:.0f} MiB of "
        f"{sum(image.size for image in images) / 2**20:.0f} MiB"
    )
    return 0


def image_path(args: argparse.Namespace) -> int:
    """Print the folder of the standard guest image."""
    from fenceline.machines.image.guest_image import find_image, recipe_key

    image = find_image()
    if image is None:
        raise HostError(f"the guest image {recipe_key()} is not in the cache; build it: fenceline image build")
    print(image.rootfs.parent)
    return 0


def image_key(args: argparse.Namespace) -> int:
    """Print a key that changes whenever ``image_build`` would build something else."""
    topologies = _chosen_topologies(args)
    needs = sorted((key, sorted(groups)) for key, (_, groups) in _guests(topologies, args.deb).items())
    print(hashlib.sha256(repr(needs).encode()).hexdigest()[:16] if topologies else needs[0][0])
    return 0


def kernel_build(args: argparse.Namespace) -> int:
    """Build the virtual driver's kernel, unless it is cached."""
    from fenceline.core.progress import Progress
    from fenceline.machines.kinds import kernel_compiler

    kernel = kernel_compiler().compile_kernel(Progress(log_progress))
    print(f"path:   {kernel.binary}\nsource: {kernel.source}\nkey:    {kernel.recipe}")
    return 0


def kernel_check(args: argparse.Namespace) -> int:
    """Report whether the kernel's patches apply to a series of Linux."""
    from fenceline.machines.kinds import kernel_compiler

    print(kernel_compiler().check_patches(args.series, log_progress))
    return 0


def kernel_path(args: argparse.Namespace) -> int:
    """Print the path of the virtual driver's kernel."""
    from fenceline.machines.kinds import kernel_compiler

    compiler = kernel_compiler()
    kernel = compiler.compiled_kernel()
    if kernel is None:
        raise HostError(f"the kernel {compiler.kernel_key()} is not in the cache; build it: fenceline kernel build")
    print(kernel.binary)
    return 0


def kernel_key(args: argparse.Namespace) -> int:
    """Print the cache key of the virtual driver's kernel."""
    from fenceline.machines.kinds import kernel_compiler

    print(kernel_compiler().kernel_key())
    return 0


def image_export(args: argparse.Namespace) -> int:
    """Write guest images and the virtual driver's kernel to an archive."""
    from fenceline.machines.image.archive import export_cache
    from fenceline.machines.image.guest_image import find_image
    from fenceline.machines.kinds import kernel_compiler

    images = {}
    for guest, groups in _guests(_chosen_topologies(args), args.deb).values():
        if (image := find_image(guest, groups)) is None:
            words = [*args.topologies, *["--project"] * args.project, *(f"--deb {deb}" for deb in args.deb)]
            words += [f"--release {args.release}"] if args.release else []
            raise HostError(
                f"a guest image is not in the cache; build it: {' '.join(['fenceline image build', *words])}"
            )
        images[image.key] = image
    if kernel_compiler().compiled_kernel() is None:
        log_progress("the virtual driver's kernel is left out; to include it, first run: fenceline kernel build")
    archive = Path(args.file)
    entries = export_cache(archive, images.values(), log_progress)
    print(f"{archive}: {archive.stat().st_size / 2**20:.0f} MiB with {', '.join(entries)}")
    return 0


def image_import(args: argparse.Namespace) -> int:
    """Add the contents of an archive to the cache."""
    from fenceline.machines.image.archive import import_cache

    for entry, was_added in import_cache(Path(args.file), log_progress).items():
        print(f"{entry}: {'added' if was_added else 'already in the cache'}")
    return 0


def reap(args: argparse.Namespace) -> int:
    """Remove what killed runs have left, and the clusters that wait for the next pytest."""
    from fenceline.attach.cleanup import undo_actions
    from fenceline.core.progress import Progress
    from fenceline.machines.reaper import reap as reap_journals

    removed = [f"cluster {name}: its name and socket" for name in control.remove_dead()]
    for info in control.kept_clusters():
        if info.ready:
            control.end_kept_cluster(info)
            removed.append(f"cluster {info.name}: {info.topology}, which was kept for pytest")
    problems = []
    alive = 0
    for result in reap_journals(remote_actions=undo_actions(Progress(log_progress))):
        alive += result.alive
        removed += [f"{result.journal.stem}: {item}" for item in result.undone]
        problems += [f"{result.journal}: {problem}" for problem in result.problems]
    for line in removed:
        print(f"removed {line}")
    if alive:
        print(f"left alone: {alive} active {'run' if alive == 1 else 'runs'}")
    if not removed and not problems:
        print("nothing to remove")
    for problem in problems:
        log_progress(f"fenceline: not removed: {problem}")
    return 1 if problems else 0

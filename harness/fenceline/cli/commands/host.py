"""``doctor``, ``image``, ``kernel`` and ``reap``: what concerns the host."""

from __future__ import annotations

import argparse
from datetime import datetime

from fenceline.cli.commands.cluster import absolute, say
from fenceline.core.errors import HostError
from fenceline.core.project import current_project
from fenceline.lab import control


def doctor(args: argparse.Namespace) -> int:
    """Prints what this host can do and what is missing."""
    from fenceline.machines.doctor.report import examine, format_report
    from fenceline.machines.doctor.host_info import HostInfo

    found = examine(HostInfo())
    print(format_report(found))
    return 0 if found.is_ready else 1


def image_build(args: argparse.Namespace) -> int:
    """Builds the guest images of a topology, or the one that most have, unless they are cached."""
    from fenceline.machines.image.guest_image import ensure_image
    from fenceline.machines.image.store import disk_usage
    from fenceline.model.guest import Guest
    from fenceline.model.load import load_topology

    over = Guest(debs=absolute(args.deb))
    guests = [Guest()]
    if args.topology is not None:
        topology = load_topology(args.topology, current_project().topologies)
        guests = topology.guests
    images = [ensure_image(say, over.merged_over(guest)) for guest in guests if not guest.image]
    for image in dict.fromkeys(images):
        print(f"path: {image.rootfs.parent}\nkey:  {image.key}\n"
              f"size: {disk_usage(image.rootfs.parent) / 2**20:.0f} MiB")
    return 0


def image_prune(args: argparse.Namespace) -> int:
    """Removes the images that neither this installation's recipe nor a topology of this project asks for."""
    from fenceline.machines.image.guest_image import recipe_key
    from fenceline.machines.image.store import prune, list_images
    from fenceline.machines.image.rootfs import ImageError
    from fenceline.model.load import TopologyError, known_topologies, load_topology

    wanted = {recipe_key()}
    for path in known_topologies(current_project().topologies):
        try:
            wanted |= {recipe_key(guest) for guest in load_topology(str(path)).guests}
        except (TopologyError, ImageError) as error:
            # who can't be read may want any of them
            raise HostError(f"nothing is removed: {error}") from error
    found = list_images(wanted)
    removed = [] if args.dry_run else [image.key for image in prune(found)]
    for image in found:
        state = image.keep_reason or ("removed" if image.key in removed else "would go" if args.dry_run else "in use")
        day = datetime.fromtimestamp(image.used_ns / 1e9).astimezone().strftime("%Y-%m-%d")
        print(f"{image.key}  {image.release:<8}  {image.size / 2**20:5.0f} MiB  last used {day}  {state}")
    freed = sum(image.size for image in found if not image.keep_reason and (args.dry_run or image.key in removed))
    print(f"{'would free' if args.dry_run else 'freed'}: {freed / 2**20:.0f} MiB of "
          f"{sum(image.size for image in found) / 2**20:.0f} MiB")
    return 0


def image_path(args: argparse.Namespace) -> int:
    """Prints where the guest image is."""
    from fenceline.machines.image.guest_image import find_image, recipe_key

    image = find_image()
    if image is None:
        raise HostError(
            f"the guest image {recipe_key()} is not in the cache; build it: fenceline image build"
        )
    print(image.rootfs.parent)
    return 0


def image_unit(args: argparse.Namespace) -> int:
    """Prints the unit that lets a node's seed into an image of the user's own."""
    from fenceline.guest.foreign import unit

    print(unit(), end="")
    return 0


def image_key(args: argparse.Namespace) -> int:
    """Prints the key of the guest image of this installation."""
    from fenceline.machines.image.guest_image import recipe_key

    print(recipe_key())
    return 0


def kernel_build(args: argparse.Namespace) -> int:
    """Builds the kernel of machines in virtual time unless it is cached."""
    from fenceline.core.progress import Progress
    from fenceline.machines.kinds import kernel_compiler

    kernel = kernel_compiler().compile_kernel(Progress(say))
    print(f"path:   {kernel.binary}\nsource: {kernel.source}\nkey:    {kernel.recipe}")
    return 0


def kernel_path(args: argparse.Namespace) -> int:
    """Prints where the kernel of machines in virtual time is."""
    from fenceline.machines.kinds import kernel_compiler

    kind = kernel_compiler()
    kernel = kind.compiled_kernel()
    if kernel is None:
        raise HostError(f"the kernel {kind.kernel_key()} is not in the cache; build it: fenceline kernel build")
    print(kernel.binary)
    return 0


def kernel_key(args: argparse.Namespace) -> int:
    """Prints the key of the kernel's recipe of this installation."""
    from fenceline.machines.kinds import kernel_compiler

    print(kernel_compiler().kernel_key())
    return 0


def reap(args: argparse.Namespace) -> int:
    """Removes what dead runs left."""
    from fenceline.journal.reap import reap as reap_journals

    removed = [f"cluster {name}: its name and socket" for name in control.remove_dead()]
    problems = []
    alive = 0
    for done in reap_journals():
        alive += done.alive
        removed += [f"{done.journal.stem}: {thing}" for thing in done.undone]
        problems += [f"{done.journal}: {problem}" for problem in done.problems]
    for line in removed:
        print(f"removed {line}")
    if alive:
        print(f"left alone: {alive} living {'run' if alive == 1 else 'runs'}")
    if not removed and not problems:
        print("nothing to remove")
    for problem in problems:
        say(f"fenceline: not removed: {problem}")
    return 1 if problems else 0

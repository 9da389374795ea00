"""The options of the commands that set up and clean up this host."""

from __future__ import annotations

import argparse
from typing import get_args

from fenceline.cli.arguments.base import Commands, add_deb, add_json, lazy
from fenceline.model.release import Release


def add_doctor(commands: Commands) -> None:
    doctor = commands.add(
        "doctor", lazy("host", "doctor"), "check what this host supports, and show how to install what is missing"
    )
    add_json(doctor)
    doctor.add_argument(
        "--image", metavar="FILE", help="instead, boot this cloud image and check that it can be a node"
    )
    doctor.add_argument("--firmware", choices=("uefi", "bios"), default="uefi", help="for --image (default: uefi)")
    doctor.set_defaults(needs_supported_host=True)


def add_init(commands: Commands) -> None:
    from fenceline.cli.commands.init import CI

    init = commands.add(
        "init",
        lazy("init", "init"),
        "create a project with a feature, a topology and pytest's settings",
        "Existing files are never overwritten.",
    )
    init.add_argument(
        "folder", metavar="DIR", nargs="?", default=".", help="the project's folder (default: the current one)"
    )
    init.add_argument(
        "--ci", choices=(*CI, "none"), default="none", help="also write the file for this CI service (default: none)"
    )


def _add_image_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "topologies", metavar="TOPOLOGY", nargs="*", help="the images of these topologies (default: the standard image)"
    )
    parser.add_argument("--project", action="store_true", help="the images of the project's topologies and scenarios")
    _add_guest_options(parser)


def _add_guest_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--release", choices=get_args(Release), help="the Debian release, unless a topology sets one")
    add_deb(parser)


def add_image(commands: Commands) -> None:
    image = commands.group("image", "build, find and move the guest images")
    build = image.add(
        "build",
        lazy("host", "image_build"),
        "build the guest image, unless it is in the cache",
        "Takes some minutes. Packages come from FENCELINE_MIRROR, the Debian mirror in the host's /etc/apt,\n"
        "or Debian's default mirror. The cache is ~/.cache/fenceline, or FENCELINE_CACHE.",
    )
    _add_image_choice(build)
    # makes_network restarts an ordinary user's command as root of a user namespace; needs_internet keeps it online.
    build.set_defaults(makes_network=True, needs_internet=True)
    prune = image.add(
        "prune",
        lazy("host", "image_prune"),
        "remove guest images that are no longer needed",
        "Keeps the images of the project's and the shipped topologies, and any that a cluster is using.\n"
        "With --release or --deb, it also keeps the project's images for those. Each image takes 1 to 2 GiB.",
    )
    prune.add_argument("--dry-run", action="store_true", help="only list what would be removed")
    add_json(prune)
    _add_guest_options(prune)
    image.add("path", lazy("host", "image_path"), "print the folder of the guest image")
    key = image.add(
        "key",
        lazy("host", "image_key"),
        "print the key of the guest image, whether it is built or not",
        "It is a hash of the recipe and of all that the topologies add. With --project, it is the cache key for CI.",
    )
    _add_image_choice(key)
    _add_transfer(image)


def add_kernel(commands: Commands) -> None:
    parser = commands.add("kernel", None, "build or find the kernel of the virtual driver")
    parser.set_defaults(needs_supported_host=True)
    kernel = Commands(parser, "kernel_command")
    kernel.add(
        "build",
        lazy("host", "kernel_build"),
        "build the kernel, unless it is in the cache",
        "Takes some minutes, and needs a compiler but no root. The source is a pinned version of Debian's\n"
        "linux-source: from FENCELINE_PACKAGES, the cache, a Debian mirror or Debian's snapshot service. If none has\n"
        "it, another supported version is used. FENCELINE_KERNEL_VERSION selects a series or a version.\n"
        "The cache is ~/.cache/fenceline, or FENCELINE_CACHE.",
    )
    check = kernel.add(
        "check",
        lazy("host", "kernel_check"),
        "check whether the patches apply to a series of Linux",
        "For maintainers. Downloads Debian's newest sources of the series, and names each patch that fails.",
    )
    check.add_argument("series", metavar="SERIES", help="the first two numbers of a version, such as 7.3")
    kernel.add("path", lazy("host", "kernel_path"), "print the kernel's file")
    kernel.add(
        "key",
        lazy("host", "kernel_key"),
        "print the key of the kernel's recipe, whether it is built or not",
        "It is a hash of the pinned source, the patches and the configuration. Use it as the cache key in CI.",
    )


def _add_transfer(image: Commands) -> None:
    export = image.add(
        "export",
        lazy("host", "image_export"),
        "write guest images and the virtual driver's kernel to one file",
        "The images must be built. The kernel is included if it is built. The file has a checksum of everything in it.",
    )
    export.add_argument("file", metavar="FILE", help="the zip file to write")
    _add_image_choice(export)
    image.add(
        "import",
        lazy("host", "image_import"),
        "add the images and the kernel in an exported file to the cache",
        "Needs no network. Entries that the cache already has are kept. The file holds kernels that run as programs\n"
        "on this host, so import only files that you trust.",
    ).add_argument("file", metavar="FILE", help="a file from `fenceline image export`")


def add_reap(commands: Commands) -> None:
    commands.add("reap", lazy("host", "reap"), "remove the machines and networks of killed runs, and kept clusters")

"""The words of the commands for this host: projects, guest images, kernels, what runs left."""

from __future__ import annotations

from fenceline.cli.arguments.base import Commands, add_deb, lazy


def add_doctor(commands: Commands) -> None:
    commands.add("doctor", lazy("host", "doctor"), "say what this host can do, what is missing and how to install it")


def add_init(commands: Commands) -> None:
    from fenceline.cli.commands.init import CI

    init = commands.add(
        "init",
        lazy("init", "init"),
        "make a project: a feature, a topology, settings, CI",
        "What is there is never written over.",
    )
    init.add_argument("folder", metavar="DIR", nargs="?", default=".", help="where (default: here)")
    init.add_argument(
        "--ci", choices=(*CI, "none"), default="none", help="write the file for this place, too (default: none)"
    )


def add_image(commands: Commands) -> None:
    image = Commands(commands.add("image", None, "build or find the guest image"), "image_command")
    build = image.add(
        "build",
        lazy("host", "image_build"),
        "build the guest image, unless it is in the cache",
        "Takes some minutes, once. Packages come from the mirror of Debian in the host's /etc/apt, or the one that\n"
        "FENCELINE_MIRROR names; their release is the topology's, not the host's. The cache is ~/.cache/fenceline;\n"
        "FENCELINE_CACHE names another folder.",
    )
    build.add_argument(
        "topology", metavar="TOPOLOGY", nargs="?", help="whose guests' images (default: the image that most have)"
    )
    add_deb(build)
    build.set_defaults(makes_network=True, asks_the_network=True)
    prune = image.add(
        "prune",
        lazy("host", "image_prune"),
        "remove images that nobody asks for any more",
        "Kept are those of this installation's recipe that the project's and the shipped topologies ask for, and any\n"
        "that a cluster uses. The others, of older recipes or a run's --deb, take 1 to 2 GiB each.",
    )
    prune.add_argument("--dry-run", action="store_true", help="only say what would go")
    image.add("path", lazy("host", "image_path"), "print the folder of the guest image")
    image.add(
        "unit",
        lazy("host", "image_unit"),
        "print the unit that an image of your own needs if its systemd is older than 256",
        "See docs/own-image.md.",
    )
    image.add(
        "key",
        lazy("host", "image_key"),
        "print the key of the guest image, whether it is built or not",
        "A hash over all that decides what is in the image: what a cache of it, in CI, goes by.",
    )


def add_kernel(commands: Commands) -> None:
    kernel = Commands(
        commands.add("kernel", None, "build or find the kernel of machines in virtual time"), "kernel_command"
    )
    kernel.add(
        "build",
        lazy("host", "kernel_build"),
        "build the kernel, unless it is in the cache",
        "Takes 10 to 30 minutes, once; needs a compiler, no root. The sources are Debian's linux-source, from the\n"
        "mirror in the host's /etc/apt. The cache is ~/.cache/fenceline; FENCELINE_CACHE names another folder.",
    )
    kernel.add("path", lazy("host", "kernel_path"), "print the kernel's file")
    kernel.add(
        "key",
        lazy("host", "kernel_key"),
        "print the key of the kernel's recipe, whether it is built or not",
        "A hash over patches and configuration: what a cache of it, in CI, goes by.",
    )


def add_reap(commands: Commands) -> None:
    commands.add("reap", lazy("host", "reap"), "remove what runs left that were killed; living runs are left alone")

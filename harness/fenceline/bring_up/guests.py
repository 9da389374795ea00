"""The guest images of a cluster's nodes, before and after an upgrade, and the software versions in them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence

from fenceline.bring_up.cached_disks import provisioned_images
from fenceline.core.errors import ClusterError
from fenceline.core.progress import LineWriter, Progress
from fenceline.machines.image.guest_image import GuestImage, ensure_image
from fenceline.machines.image.rootfs import deb_files
from fenceline.machines.kinds import DRIVERS, BootsDisks, BootsOwnKernel, kinds_with
from fenceline.model.guest import Guest
from fenceline.model.topology import Topology

#: The packages that affect failover, under their names in all supported releases.
FAILOVER_PACKAGES = (
    "pacemaker",
    "corosync",
    "resource-agents",
    "fence-agents",
    "fence-agents-common",
    "open-iscsi",
    "drbd-utils",
    "heartbeat",
    "keepalived",
    "nfs-kernel-server",
    "nginx-light",
    "mariadb-server",
    "galera-4",
    "haproxy",
    "sbd",
    "corosync-qdevice",
    "booth",
    "dlm-controld",
)


class Guests:
    """The guest images of ``topology``, each with the package files or folders ``debs`` installed.

    ``ensure`` finds or builds the image of a guest.

    Raises:
        ImageError: If an image is missing and cannot be built.
    """

    def __init__(
        self,
        topology: Topology,
        debs: tuple[str, ...],
        progress: Progress,
        ensure: Callable[[LineWriter, Guest, Collection[str] | None], GuestImage] = ensure_image,
    ) -> None:
        overrides, groups = Guest(debs=debs), topology.package_groups
        guests = {node: overrides.merged_over(topology.guest_of(node)) for node in topology.nodes}
        #: The current image of each node.
        self.images = provisioned_images(
            topology, {node: ensure(progress.notice, guest, groups) for node, guest in guests.items()}
        )
        self._initial = dict(self.images)
        #: The nodes that an upgrade has changed on their own disks.
        self.upgraded_in_place: set[str] = set()
        # build these now: a cluster in the middle of an upgrade cannot wait for an image build
        self._upgrades = {
            node: ensure(progress.notice, overrides.merged_over(topology.upgraded_guest_of(node)), groups)
            for node in topology.nodes
            if topology.upgrade_reinstalls
        }
        self._added_packages = sorted(
            {path.name.partition("_")[0] for guest in guests.values() for path in deb_files(guest)}
            | {package.partition("=")[0] for guest in guests.values() for package in guest.packages}
        )

    def check(self, topology: Topology, driver: str) -> None:
        """Raise ClusterError if ``driver`` cannot provide the machines of ``topology``."""
        needs = {f"{node} has a guest.image": image.boots_itself for node, image in self.images.items()}
        needs |= {f"{node} has {settings.cpus} CPUs": settings.cpus > 1 for node, settings in topology.nodes.items()}
        if any(needs.values()) and not isinstance(DRIVERS.find(driver), BootsDisks):
            options = " or ".join(f"--driver={name}" for name in kinds_with(BootsDisks))
            raise ClusterError(f"{next(filter(needs.get, needs))}, which works only with {options}")

    def all_images(self) -> Iterator[GuestImage]:
        """Yield each distinct image that a node has or may be upgraded to."""
        yield from dict.fromkeys([*self.images.values(), *self._upgrades.values()])

    @property
    def have_initial_images(self) -> bool:
        """Whether no node has been upgraded."""
        return self.images == self._initial and not self.upgraded_in_place

    def upgrade_image(self, node: str) -> GuestImage:
        """Return the image that ``node`` is upgraded to.

        Raises:
            ClusterError: If the topology has no upgrade, or the node already has it.
        """
        if self._upgrades.get(node, self.images[node]) == self.images[node]:
            raise ClusterError(
                f"{node} has been upgraded already"
                if self._upgrades
                else "the topology does not say what its nodes are upgraded to: upgrade: {release: ...}"
            )
        return self._upgrades[node]

    def versions(self, driver: str) -> dict[str, str]:
        """Return the versions that machines of ``driver`` run: image, kernel, and the packages that affect failover."""
        wanted = tuple(dict.fromkeys((*FAILOVER_PACKAGES, *self._added_packages)))
        return merge_versions([versions_in(image, driver, wanted) for image in dict.fromkeys(self.images.values())])


def merge_versions(per_image: Sequence[dict[str, str]]) -> dict[str, str]:
    """Merge the {name: version} of several images. Versions that differ are joined with "and", in that order."""
    return {
        name: " and ".join(dict.fromkeys(versions[name] for versions in per_image if name in versions))
        for name in dict.fromkeys(name for versions in per_image for name in versions)
    }


def versions_in(image: GuestImage, driver: str, wanted: Sequence[str] = FAILOVER_PACKAGES) -> dict[str, str]:
    """Return the versions of ``image``, of the kernel that ``driver`` boots, and of the ``wanted`` packages."""
    packages = image.versions()
    kind = DRIVERS.find(driver)
    kernel_packages = dict(kind.kernel_packages(image)) if isinstance(kind, BootsOwnKernel) else {}
    kernel = {"kernel": version} if (version := kind.kernel(image)) else {}
    return {
        "image": image.key,
        **kernel,
        **kernel_packages,
        **{name: packages[name] for name in wanted if name in packages},
    }


def changed_versions(older: GuestImage, newer: GuestImage, driver: str) -> dict[str, str]:
    """Return the versions that change when a machine of ``driver`` goes from the image ``older`` to ``newer``.

    Some drivers boot their own kernel instead of the image's.
    """
    old_versions = versions_in(older, driver)
    return {name: version for name, version in versions_in(newer, driver).items() if old_versions.get(name) != version}

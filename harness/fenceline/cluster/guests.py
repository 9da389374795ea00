"""What the guests of a cluster are made of: the image of each node, that of an upgraded one, and which versions those
have."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from fenceline.core.errors import ClusterError
from fenceline.core.progress import Progress
from fenceline.daemons.tables import has_database
from fenceline.machines.image.guest_image import GuestImage, ensure_image
from fenceline.machines.kinds import DRIVERS, BootsDisks, BootsOwnKernel, kinds_with
from fenceline.machines.image.rootfs import deb_files
from fenceline.model.guest import Guest
from fenceline.model.topology import Topology

#: The packages that decide about a failover, as one release or another calls them.
TELLING_PACKAGES = ("pacemaker", "corosync", "resource-agents", "fence-agents", "fence-agents-common", "open-iscsi",
                    "drbd-utils", "heartbeat", "keepalived", "nfs-kernel-server", "nginx-light", "mariadb-server")


class Guests:
    """The guests of ``topology``, with packages (``debs``: files, or folders of them) laid over each; ``ensure`` is who
    has their images.

    Raises:
        ImageError: an image is neither there nor to be built.
    """

    def __init__(self, topology: Topology, debs: tuple[str, ...], progress: Progress,
                 ensure: Callable[[Progress, Guest], GuestImage] = ensure_image) -> None:
        over = Guest(debs=debs)
        made = {node: over.merged_over(topology.guest_of(node)) for node in topology.nodes}
        #: By node: what it has now.
        self.images = {node: ensure(progress, guest) for node, guest in made.items()}
        self._first = dict(self.images)
        # beforehand: a cluster in the middle of its upgrade can't wait for a build
        self._newer = {node: ensure(progress, over.merged_over(topology.upgraded_guest_of(node)))
                       for node in topology.nodes} if topology.upgrade else {}
        self._laid_over = sorted({path.name.partition("_")[0] for guest in made.values() for path in deb_files(guest)})

    def check(self, topology: Topology, driver: str) -> None:
        """Raises ClusterError if machines of ``driver`` can't be made of these."""
        own = [node for node, image in self.images.items() if image.boots_itself]
        if own and not isinstance(DRIVERS.find(driver), BootsDisks):
            able = " or ".join(f"--driver={name}" for name in kinds_with(BootsDisks))
            raise ClusterError(f"{own[0]} has a disk of its own (guest.image), which boots with {able} only")
        if own and has_database(topology):
            raise ClusterError(f"{own[0]} has a disk of its own (guest.image): a database's tables are made in our "
                               "guest image only")

    def all_images(self) -> Iterator[GuestImage]:
        """Each image that a node has or may get, once."""
        yield from dict.fromkeys([*self.images.values(), *self._newer.values()])

    @property
    def are_as_built(self) -> bool:
        """Whether each node has the guest that it began with."""
        return self.images == self._first

    def newer(self, node: str) -> GuestImage:
        """What ``node`` is upgraded to.

        Raises:
            ClusterError: there is none to upgrade to, or it has that already.
        """
        if self._newer.get(node, self.images[node]) == self.images[node]:
            raise ClusterError(f"{node} has been upgraded already" if self._newer else
                               "the topology does not say what its nodes are upgraded to: upgrade: {release: ...}")
        return self._newer[node]

    def versions(self, driver: str) -> dict[str, str]:
        """What machines of ``driver`` run: image, kernel, and the packages that decide about a failover."""
        wanted = tuple(dict.fromkeys((*TELLING_PACKAGES, *self._laid_over)))
        told = [versions_in(image, driver, wanted) for image in dict.fromkeys(self.images.values())]
        # where guests differ: each, in the order of the nodes
        return {name: " and ".join(dict.fromkeys(one[name] for one in told if name in one))
                for name in dict.fromkeys(name for one in told for name in one)}


def versions_in(image: GuestImage, driver: str, wanted: Sequence[str] = TELLING_PACKAGES) -> dict[str, str]:
    """What a machine of ``driver`` runs with ``image``: that, its kernel, and those packages of ``wanted`` that it
    has."""
    packages = image.versions()
    kind = DRIVERS.find(driver)
    own = dict(kind.kernel_packages(image)) if isinstance(kind, BootsOwnKernel) else {}
    kernel = {"kernel": version} if (version := kind.kernel(image)) else {}
    return {"image": image.key, **kernel, **own,
            **{name: packages[name] for name in wanted if name in packages}}


def changes(older: GuestImage, newer: GuestImage, driver: str) -> dict[str, str]:
    """What a machine of ``driver`` runs in another version once ``older`` is replaced by ``newer``. Its kernel is not
    always the image's."""
    had = versions_in(older, driver)
    return {name: version for name, version in versions_in(newer, driver).items() if had.get(name) != version}

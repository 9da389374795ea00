"""What the host's kernel says of the fabric's devices: asked by netlink, not read from what ip and tc print."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fenceline.core.errors import HostError

if TYPE_CHECKING:
    from pyroute2 import IPRoute


class HostDevices:
    """A part of ``fenceline.machines.fabric.Fabric``: the one that looks at its devices.

    Raises:
        HostError: from every method, when the kernel refuses, or a device that should be there is not.
    """

    namespace: str

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """The calling thread is inside the fabric."""
        raise NotImplementedError

    def tap(self, node: str, network: str) -> str:
        """The device of ``node``'s cable in ``network``."""
        raise NotImplementedError

    def has_device(self, name: str) -> bool:
        """Whether there is a device ``name``."""
        with self._kernel() as kernel:
            return bool(kernel.link_lookup(ifname=name))

    def queues(self, node: str, network: str) -> frozenset[str]:
        """The kinds of the queueing disciplines on the switch's port of ``node`` in ``network``: netem, tbf, ..."""
        tap = self.tap(node, network)
        with self._kernel() as kernel:
            found = kernel.link_lookup(ifname=tap)
            if not found:
                raise HostError(f"there is no device {tap} in the namespace {self.namespace}")
            return frozenset(one.get_attr("TCA_KIND") for one in kernel.get_qdiscs(index=found[0]))

    @contextlib.contextmanager
    def _kernel(self) -> Iterator[IPRoute]:
        from pyroute2 import IPRoute  # 0.4 s to import: only when needed
        from pyroute2.netlink.exceptions import NetlinkError
        try:
            # its socket stays in the namespace in which it was made
            with self.entered(), IPRoute() as kernel:
                yield kernel
        except NetlinkError as error:
            raise HostError(f"the kernel does not tell of the devices in {self.namespace}: {error}") from error

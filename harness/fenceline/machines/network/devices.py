"""Queries the devices in a cluster's network namespace (the fabric) through netlink, without running ip or tc."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fenceline.core.errors import HostError

if TYPE_CHECKING:
    from pyroute2 import IPRoute


class HostDevices:
    """The mixin of ``fenceline.machines.network.fabric.Fabric`` that inspects its devices.

    Raises:
        HostError: From any method, if the kernel refuses or an expected device is missing.
    """

    namespace: str

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """Move the calling thread into the fabric's network namespace during the block."""
        raise NotImplementedError

    def tap(self, node: str, network: str) -> str:
        """Return the name of the tap of ``node`` in ``network``."""
        raise NotImplementedError

    def has_device(self, name: str) -> bool:
        """Return whether the device ``name`` exists."""
        with self._netlink() as netlink:
            return bool(netlink.link_lookup(ifname=name))

    def queues(self, node: str, network: str) -> frozenset[str]:
        """Return the kinds of queueing discipline (netem, tbf, ...) on the switch port of ``node`` in ``network``."""
        tap = self.tap(node, network)
        with self._netlink() as netlink:
            indexes = netlink.link_lookup(ifname=tap)
            if not indexes:
                raise HostError(f"there is no device {tap} in the namespace {self.namespace}")
            return frozenset(qdisc.get_attr("TCA_KIND") for qdisc in netlink.get_qdiscs(index=indexes[0]))

    @contextlib.contextmanager
    def _netlink(self) -> Iterator[IPRoute]:
        from pyroute2 import IPRoute  # imported lazily: it takes 0.4 s
        from pyroute2.netlink.exceptions import NetlinkError

        try:
            # The netlink socket stays in the namespace in which it was created.
            with self.entered(), IPRoute() as netlink:
                yield netlink
        except NetlinkError as error:
            raise HostError(f"can't query the devices in {self.namespace}: {error}") from error

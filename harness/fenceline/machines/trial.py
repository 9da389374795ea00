"""Finds out whether a driver can start a machine on this host, by starting one.

Installed programs prove little, because a security module or a missing permission may still refuse the start.
"""

from __future__ import annotations

import contextlib
import functools
import secrets

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import FencelineError
from fenceline.core.places import shipped
from fenceline.host import rootless
from fenceline.journal.journal import open_journal, run_folder
from fenceline.machines.image import guest_image
from fenceline.machines.kinds import DRIVERS
from fenceline.machines.protocol import DriverContext, MachineSpec, Nic
from fenceline.model.load import load_topology


def start_problem(driver_name: str) -> str:
    """Return why the real-time driver cannot start a machine, or "". Each process tries a driver only once.

    The result is also "" as long as nothing can be tried: without a guest image, or the right to create networks.
    """
    return _try_once(driver_name) if guest_image.find_any_image() and rootless.is_root() else ""


@functools.cache
def _try_once(driver_name: str) -> str:
    try:
        with contextlib.ExitStack() as undo:
            _start_machine(driver_name, undo)
    except (FencelineError, OSError) as error:
        return str(error)
    return ""


def _start_machine(driver_name: str, undo: contextlib.ExitStack) -> None:
    kind, identity, image = DRIVERS[driver_name], secrets.token_hex(4), guest_image.find_any_image()
    assert image is not None
    topology = load_topology(str(shipped("topologies") / "web-iscsi.yaml"))
    node = topology.cluster_nodes[0]
    journal = open_journal(identity, undo)
    folder = run_folder(identity, journal, undo)
    fabric = undo.enter_context(contextlib.closing(kind.fabric(identity, topology, journal, HOST_CLOCK)))
    fabric.create()
    context = DriverContext(image, fabric, journal, lambda *_event: None, folder)
    driver = undo.enter_context(contextlib.closing(kind.make(context, None)))
    nics = tuple(
        Nic(network, fabric.mac(node, network), fabric.bridge(network), fabric.tap(node, network))
        for network in topology.networks_of(node)
    )
    seed_disk = folder / "seed"
    seed_disk.write_bytes(bytes(4096))
    spec = MachineSpec(node, topology.nodes[node].memory, nics, seed_disk, folder / node, folder / "console")
    driver.create(spec).start()

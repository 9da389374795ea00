"""The domain XML of every shipped topology is valid by libvirt's own schema, with KVM and with emulation."""

from dataclasses import replace
from pathlib import Path

import pytest

libvirt = pytest.importorskip("libvirt")

from fenceline.machines.libvirt.daemon import open_connection  # noqa: E402
from fenceline.machines.libvirt.domain import domain_xml  # noqa: E402
from fenceline.machines.libvirt.sandboxed import LAUNCHER_VARIABLE  # noqa: E402
from fenceline.machines.network.fabric import Fabric  # noqa: E402
from fenceline.machines.protocol import Nic  # noqa: E402
from fenceline.model.load import load_topology  # noqa: E402
from tests.machines.libvirt.domain_helpers import SETTINGS, SPEC  # noqa: E402

TOPOLOGIES = sorted((Path(__file__).parents[3] / "topologies").glob("*.yaml"))


def schema_error(xml):
    """Return libvirt's message if ``xml`` violates domain.rng, or None."""
    connection = open_connection("test:///default")
    try:
        connection.defineXMLFlags(xml, libvirt.VIR_DOMAIN_DEFINE_VALIDATE).undefine()
    except libvirt.libvirtError as error:
        # The mock driver has no x86_64 machines, but it validates a document before it finds that out.
        if "could not find capabilities" not in str(error):
            return str(error)
    finally:
        connection.close()
    return None


@pytest.mark.parametrize("hypervisor", ["kvm", "qemu"])
@pytest.mark.parametrize("path", TOPOLOGIES, ids=lambda path: path.stem)
def test_every_machine_is_valid(path, hypervisor):
    topology = load_topology(str(path))
    fabric = Fabric("00000000", topology, journal=None)
    luns = topology.storage.iscsi.luns if topology.storage.iscsi else ()
    disks = tuple(Path(f"/f/{disk.name}.raw") for disk in (*luns, *topology.storage.drbd))
    for name, node in topology.nodes.items():
        nics = tuple(
            Nic(network, fabric.mac(name, network), fabric.bridge(network), fabric.tap(name, network))
            for network in topology.networks_of(name)
        )
        spec = replace(SPEC, name=name, memory=node.memory, nics=nics, disks=disks)
        settings = replace(
            SETTINGS,
            name=f"{fabric.namespace}-{name}",
            hypervisor=hypervisor,
            environment={LAUNCHER_VARIABLE: "/f/launcher"},
        )
        assert schema_error(domain_xml(spec, settings)) is None


@pytest.mark.parametrize("hypervisor", ["kvm", "qemu"])
def test_a_machine_that_boots_its_own_disk_is_valid(hypervisor):
    assert schema_error(domain_xml(SPEC, replace(SETTINGS, hypervisor=hypervisor, kernel=None))) is None


def test_an_invalid_value_is_noticed():
    xml = domain_xml(SPEC, replace(SETTINGS, hypervisor="kvm"))
    assert "failed to validate against schema" in schema_error(xml.replace("host-passthrough", "host-through"))

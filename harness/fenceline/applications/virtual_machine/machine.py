"""The node setup and the libvirt domain of a virtual machine resource.

The machine's disk image is on a file system that all nodes mount. It has its own interface in the service network, so
from outside it looks like any other machine. It has no operating system: it runs the small *guest program*, whose C
source is in this package's folder ``guest/``.
"""

from __future__ import annotations

import base64
import uuid
from ipaddress import IPv4Address, IPv6Address
from pathlib import Path

from fenceline.applications.virtual_machine import watch
from fenceline.applications.virtual_machine.program import program
from fenceline.core.qemu import QEMU_CONF
from fenceline.guest.seed import SeedDisk
from fenceline.model.topology import Service
from fenceline.model.virtual_machines import is_virtual_machine

_CONFIG_DIR = "/etc/fenceline/machines"
# a one-sector disk with the node's name, so that the machine can report its host
_HOST_NAME_DISK = "/run/fenceline-host"
#: The sector from which the guest program reads its settings (see guest/disks.c), and the size of the image in sectors.
#: The image has room for 34,000 of the numbered records that clients write in order to detect lost data.
_SETTINGS_SECTOR, _IMAGE_SECTORS = 100, 18 * 2048

_LIBVIRTD = """\
listen_tls = 0
listen_tcp = 1
auth_tcp = "none"
auth_unix_rw = "none"
"""
#: libvirt runs this hook before it starts a machine. The first node to get here creates the image atomically. Without
#: the sync, a power cut would lose the link, and the next node would start from an empty image.
_HOOK = f"""\
#!/bin/sh
[ "$2" = prepare ] && [ -e {_CONFIG_DIR}/$1.image ] || exit 0
read -r image <{_CONFIG_DIR}/$1.image
[ -e "$image" ] && exit 0
new=$image.$(hostname)
{{ base64 -d {_CONFIG_DIR}/program && dd if=/dev/zero bs=1M count={_IMAGE_SECTORS // 2048} conv=fsync; }} >$new 2>/dev/null &&
    truncate -s {_IMAGE_SECTORS * 512} $new && dd if={_CONFIG_DIR}/$1.settings of=$new bs=512 seek={_SETTINGS_SECTOR} conv=notrunc,fsync &&
    {{ ln $new $image || [ -e $image ]; }} && sync -f $image
done=$?
rm -f $new
exit $done
"""  # noqa: E501
#: libvirt requires the libvirt-qemu user even if it is unused, and we do not install the package that creates it. The
#: sync matters: libvirtd does not start with a file that a power cut left half written, and a node that cannot stop its
#: machines is fenced each time it returns.
_SETUP = f"""\
modprobe -a tun bridge; mkdir -p {watch.FOLDER} /run/libvirt
hostname | dd of={_HOST_NAME_DISK} bs=512 conv=sync 2>/dev/null
grep -q ^libvirt-qemu: /etc/passwd || {{ echo libvirt-qemu:x:64055:64055::/:/usr/sbin/nologin >>/etc/passwd
echo libvirt-qemu:x:64055: >>/etc/group; }}
grep -q ^host_uuid /etc/libvirt/libvirtd.conf || {{
echo "host_uuid = \\"$(cat /proc/sys/kernel/random/uuid)\\"" >>/etc/libvirt/libvirtd.conf; sync; }}"""
#: Move the node's interface into a bridge that takes over its name, MAC and address. A fault on that interface then
#: affects both the node and the virtual machine. Before Linux 6.2, only an interface that is down can be renamed.
_BRIDGE = """\
card=$(ip -o route get {address} | sed 's/.* dev \\([^ ]*\\).*/\\1/')
if [ ! -e /sys/class/net/$card/bridge ]; then
own=$(ip -o -4 addr show dev $card | sed 's/.* inet \\([^ ]*\\).*/\\1/')
mac=$(cat /sys/class/net/$card/address)
ip addr flush dev $card; ip link set $card down; ip link set $card name $card-port
ip link add $card address $mac type bridge forward_delay 0
ip link set $card-port master $card up; ip link set $card up; ip addr add $own brd + dev $card
fi
sed -i "s/@device@/$card/" {path}"""
#: With the capability that this deletes, libvirt queries each of some 400 CPU features separately. QEMU reads QMP one
#: byte at a time, and system calls are slow in User-Mode Linux, so that took 33 s of each start on Debian 13.
_DOMAIN = """\
<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>{name}</name>
  <uuid>{uuid}</uuid>
  <memory unit='MiB'>32</memory>
  <vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none'/><source file='{image}'/><target dev='vda' bus='virtio'/>
      <boot order='1'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw'/><source file='{host}'/><target dev='vdb' bus='virtio'/><readonly/>
    </disk>
    <interface type='bridge'>
      <mac address='{mac}'/><source bridge='@device@'/><model type='virtio'/><rom enabled='no'/>
    </interface>
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-qmp'/><qemu:arg value='unix:{folder}/{name},server=on,wait=off'/>
  </qemu:commandline>
  <qemu:capabilities><qemu:del capability='cpu-unavailable-features'/></qemu:capabilities>
</domain>
"""


def mac_address(address: IPv4Address | IPv6Address) -> str:
    """Return the MAC address of the machine with ``address``. It is the same on every node, and unique."""
    return "52:54:01:" + address.packed[-3:].hex(":")


def domain_xml(name: str, service: Service) -> str:
    """Return the libvirt domain XML of ``service``, with a placeholder for the node's bridge."""
    address = service.required_vip.address
    return _DOMAIN.format(
        name=name,
        uuid=uuid.uuid5(uuid.NAMESPACE_DNS, f"{name}.{address}"),
        mac=mac_address(address),
        image=_image_path(name, service),
        host=_HOST_NAME_DISK,
        folder=watch.FOLDER,
    )


def _image_path(name: str, service: Service) -> str:
    return f"{service.builtin_daemon.document_root}/{name}.img"


def seed_machine(seed: SeedDisk, name: str, service: Service) -> None:
    """Add to ``seed`` what runs the virtual machine of ``service``, if it is one."""
    if not is_virtual_machine(service):
        return
    daemon, address = service.builtin_daemon, service.required_vip.address
    seed.add(f"{_CONFIG_DIR}/program", base64.encodebytes(program()).decode())
    seed.add(f"{_CONFIG_DIR}/{name}.settings", f"{address} {daemon.port} {int(daemon.sync)}\n")
    seed.add(f"{_CONFIG_DIR}/{name}.image", _image_path(name, service) + "\n")
    seed.add(f"{_CONFIG_DIR}/{name}.xml", domain_xml(name, service))
    seed.add("/usr/lib/fenceline/machinewatch.py", Path(watch.__file__).read_text())
    seed.add("/etc/libvirt/libvirtd.conf", _LIBVIRTD)
    seed.add("/etc/libvirt/qemu.conf", QEMU_CONF)
    seed.add("/etc/libvirt/hooks/qemu", _HOOK, 0o755)
    if _SETUP not in seed.setup:
        seed.setup.append(_SETUP)
        # libvirt takes seconds to probe QEMU's capabilities before the first start, so trigger that now.
        seed.late.append("libvirtd --daemon --listen; virsh domcapabilities >/dev/null 2>&1 &")
    seed.setup.append(_BRIDGE.format(address=address, path=f"{_CONFIG_DIR}/{name}.xml"))


def parameters(name: str) -> dict[str, str]:
    """Return the parameters of the VirtualDomain agent.

    The guest program ignores the power button, and all acknowledged writes are on its disk, so it is stopped by force.
    """
    return {
        "config": f"{_CONFIG_DIR}/{name}.xml",
        "hypervisor": "qemu:///system",
        "migration_transport": "tcp",
        "force_stop": "true",
        "autoset_utilization_cpu": "false",
        "autoset_utilization_host_memory": "false",
        "autoset_utilization_hv_memory": "false",
    }

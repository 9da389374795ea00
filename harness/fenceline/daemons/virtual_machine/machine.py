"""A virtual machine as a cluster resource: what runs it on every node, and how libvirt is told of it.

Its disk image is on a file system that all nodes mount. It has a card of its own in the service network, beside the
node's, so that from outside it is seen as any machine is.
"""

from __future__ import annotations

import base64
import uuid
from ipaddress import IPv4Address
from pathlib import Path

from fenceline.core.qemu import QEMU_CONF
from fenceline.daemons.virtual_machine import watch
from fenceline.daemons.virtual_machine.program import program
from fenceline.guest.seed import Seed
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.model.topology import Service

_OWN = "/etc/fenceline/machines"
_HOST = "/run/fenceline-host"  # a disk of one sector with the node's name: what the machine says who runs it
#: Where the program reads its settings, and how large an image is: 34,000 records; in sectors.
_SETTINGS, _SIZE = 100, 18 * 2048

_LIBVIRTD = """\
listen_tls = 0
listen_tcp = 1
auth_tcp = "none"
auth_unix_rw = "none"
"""
#: libvirt asks it before it starts a machine. Who comes first makes the image, whole or not at all.
_HOOK = f"""\
#!/bin/sh
[ "$2" = prepare ] && [ -e {_OWN}/$1.image ] || exit 0
read -r image <{_OWN}/$1.image
[ -e "$image" ] && exit 0
new=$image.$(hostname)
{{ base64 -d {_OWN}/program && dd if=/dev/zero bs=1M count={_SIZE // 2048} conv=fsync; }} >$new 2>/dev/null &&
    truncate -s {_SIZE * 512} $new && dd if={_OWN}/$1.settings of=$new bs=512 seek={_SETTINGS} conv=notrunc,fsync &&
    {{ ln $new $image || [ -e $image ]; }}
done=$?
rm -f $new
exit $done
"""
#: The user is asked for, though none of his is used: he comes with a package that we have no other use for. What was
#: written is on the disk before the node serves: libvirtd does not start with a file that a power cut has left half
#: written, and a node whose machines can't be stopped is fenced each time that it is back (seen).
_SETUP = f"""\
modprobe -a tun bridge; mkdir -p {watch.FOLDER} /run/libvirt
hostname | dd of={_HOST} bs=512 conv=sync 2>/dev/null
grep -q ^libvirt-qemu: /etc/passwd || {{ echo libvirt-qemu:x:64055:64055::/:/usr/sbin/nologin >>/etc/passwd
echo libvirt-qemu:x:64055: >>/etc/group; }}
grep -q ^host_uuid /etc/libvirt/libvirtd.conf || {{
echo "host_uuid = \\"$(cat /proc/sys/kernel/random/uuid)\\"" >>/etc/libvirt/libvirtd.conf; sync; }}"""
#: The node's card in the machine's network becomes a port of a bridge, which has its name, its MAC and its address from
#: then on: so that whatever is done to the node's card is done to both.
_BRIDGE = """\
card=$(ip -o route get {address} | sed 's/.* dev \\([^ ]*\\).*/\\1/')
if [ ! -e /sys/class/net/$card/bridge ]; then
own=$(ip -o -4 addr show dev $card | sed 's/.* inet \\([^ ]*\\).*/\\1/')
mac=$(cat /sys/class/net/$card/address)
ip addr flush dev $card; ip link set $card down name $card-port
ip link add $card address $mac type bridge forward_delay 0
ip link set $card-port master $card up; ip link set $card up; ip addr add $own brd + dev $card
fi
sed -i "s/@device@/$card/" {path}"""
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
</domain>
"""


def mac(address: IPv4Address) -> str:
    """The MAC address of the machine that has ``address``: wherever it runs, and no node's."""
    return "52:54:01:" + address.packed[1:].hex(":")


def domain(name: str, service: Service) -> str:
    """The machine of ``service`` as libvirt takes it, but for the node's card."""
    address = service.vip.address
    return _DOMAIN.format(name=name, uuid=uuid.uuid5(uuid.NAMESPACE_DNS, f"{name}.{address}"), mac=mac(address),
                          image=_image(name, service), host=_HOST, folder=watch.FOLDER)


def _image(name: str, service: Service) -> str:
    return f"{service.daemon.document_root}/{name}.img"


def seed_machine(seed: Seed, name: str, service: Service) -> None:
    """Gives the node of ``seed`` what it needs to run ``service``'s virtual machine, if it is one."""
    if not is_virtual_machine(service):
        return
    daemon, address = service.daemon, service.vip.address
    seed.add(f"{_OWN}/program", base64.encodebytes(program()).decode())
    seed.add(f"{_OWN}/{name}.settings", f"{address} {daemon.port} {int(daemon.sync)}\n")
    seed.add(f"{_OWN}/{name}.image", _image(name, service) + "\n")
    seed.add(f"{_OWN}/{name}.xml", domain(name, service))
    seed.add("/usr/lib/fenceline/machinewatch.py", Path(watch.__file__).read_text())
    seed.add("/etc/libvirt/libvirtd.conf", _LIBVIRTD)
    seed.add("/etc/libvirt/qemu.conf", QEMU_CONF)
    seed.add("/etc/libvirt/hooks/qemu", _HOOK, 0o755)
    if _SETUP not in seed.setup:
        seed.setup.append(_SETUP)
        # it asks QEMU what that can do before it starts a first machine, which takes seconds: it does so now
        seed.late.append("libvirtd --daemon --listen; virsh domcapabilities >/dev/null 2>&1 &")
    seed.setup.append(_BRIDGE.format(address=address, path=f"{_OWN}/{name}.xml"))


def parameters(name: str) -> dict[str, str]:
    """What VirtualDomain is told. The program in it knows no power button, and what it has acknowledged is on its
    disk: it is stopped as a machine is whose power is cut."""
    return {"config": f"{_OWN}/{name}.xml", "hypervisor": "qemu:///system", "migration_transport": "tcp",
            "force_stop": "true", "autoset_utilization_cpu": "false", "autoset_utilization_host_memory": "false",
            "autoset_utilization_hv_memory": "false"}

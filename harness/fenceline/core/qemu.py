"""What libvirt is told of QEMU, where the harness runs machines and where a cluster's nodes do."""

#: Root without cgroups and security labels: on a host (or in a container) without systemd libvirt can have neither.
#: On the host, the emulator that libvirt starts is a launcher that puts QEMU into the sandbox as an unprivileged user.
#: No second daemon for the console.
QEMU_CONF = """\
user = "root"
group = "root"
dynamic_ownership = 0
remember_owner = 0
security_driver = "none"
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
"""

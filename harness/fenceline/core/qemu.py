"""The qemu.conf of libvirt, for the host and for cluster nodes that run virtual machines."""

#: Run as root, without cgroups and security labels: libvirt can have neither on a host or container without systemd. On
#: the host, the emulator that libvirt starts is a launcher that puts QEMU into the sandbox as an unprivileged user. The
#: console is written to a file, so virtlogd is not needed.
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

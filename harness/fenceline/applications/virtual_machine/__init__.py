"""A virtual machine as a cluster resource, run by libvirt and QEMU emulation inside the cluster nodes."""

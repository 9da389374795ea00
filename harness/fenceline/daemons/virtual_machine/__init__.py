"""A virtual machine as a cluster resource: libvirt's, with QEMU's emulation, inside of the cluster's nodes."""

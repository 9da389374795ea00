"""The driver for QEMU machines under libvirt."""

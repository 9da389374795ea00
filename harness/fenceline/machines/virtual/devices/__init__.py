"""The virtio disk and console of a simulated machine, and the vhost-user protocol of all its devices."""

"""Storage faults: iSCSI, the disk behind a LUN, reservations, DRBD and NFS."""

"""Rules for storage: LVM, multipath, RAID, mounts and NFS."""

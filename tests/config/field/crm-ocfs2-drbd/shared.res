resource shared {
  net { protocol C; allow-two-primaries yes; after-sb-0pri discard-zero-changes; after-sb-1pri discard-secondary; after-sb-2pri disconnect; }
  disk { fencing resource-and-stonith; }
  handlers { fence-peer "/usr/lib/drbd/crm-fence-peer.sh"; after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh"; }
  device /dev/drbd0;
  disk /dev/vg/shared;
  meta-disk internal;
  on vm-a { address 10.8.5.1:7789; }
  on vm-b { address 10.8.5.2:7789; }
}

resource lun0 {
  device /dev/drbd0;
  disk /dev/sdb1;
  meta-disk internal;
  net {
    protocol C;
    fencing resource-and-stonith;
    after-sb-0pri discard-zero-changes;
    after-sb-1pri discard-secondary;
    after-sb-2pri disconnect;
  }
  handlers {
    fence-peer "/usr/lib/drbd/crm-fence-peer.9.sh";
    after-resync-target "/usr/lib/drbd/crm-unfence-peer.9.sh";
  }
  on san1 { address 10.8.3.1:7788; node-id 0; }
  on san2 { address 10.8.3.2:7788; node-id 1; }
}

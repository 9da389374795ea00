resource r0 {
  net {
    protocol C;
    allow-two-primaries yes;
    after-sb-0pri discard-zero-changes;
  }
  disk {
    fencing resource-and-stonith;
    resync-rate 40M;
    c-max-rate 100M;
  }
  handlers {
    fence-peer "/usr/lib/drbd/crm-fence-peer.sh";
    after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh";
  }
  startup { become-primary-on both; }
  volume 0 {
    device minor 3;
    disk "/dev/disk/by-id/scsi-1";
    meta-disk internal;
  }
  on alpha { node-id 0; address ipv4 10.1.1.31:7789; }
  on beta { node-id 1; address ipv4 10.1.1.32:7789; }
}

resource r0 {
  protocol C;
  disk { fencing resource-only; }
  handlers { outdate-peer "/usr/lib/heartbeat/drbd-peer-outdater"; }
  on one { device /dev/drbd0; disk /dev/sdb1; address 10.7.5.1:7788; meta-disk internal; }
  on two { device /dev/drbd0; disk /dev/sdb1; address 10.7.5.2:7788; meta-disk internal; }
}

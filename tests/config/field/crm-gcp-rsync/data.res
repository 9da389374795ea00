resource data {
  device minor 0;
  disk /dev/disk/by-id/google-data;
  meta-disk internal;
  options { quorum majority; on-no-quorum io-error; auto-promote no; }
  net { protocol C; rr-conflict retry-connect; }
  on nfs-0 { node-id 0; address 10.132.0.2:7000; }
  on nfs-1 { node-id 1; address 10.132.0.3:7000; }
  on nfs-2 { node-id 2; address 10.132.0.4:7000; disk none; }
  connection-mesh { hosts nfs-0 nfs-1 nfs-2; }
}

resource infra {
  protocol C;
  startup { wfc-timeout 15; degr-wfc-timeout 60; }
  disk { on-io-error detach; fencing resource-only; }
  net { cram-hmac-alg sha1; shared-secret "x"; }
  handlers {
    fence-peer "/usr/lib/drbd/crm-fence-peer.sh";
    after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh";
  }
  syncer { rate 100M; verify-alg sha1; }
  on ns1.corp.lan { device /dev/drbd0; disk /dev/sda5; address 192.168.254.1:7788; meta-disk internal; }
  on ns2.corp.lan { device /dev/drbd0; disk /dev/sda5; address 192.168.254.2:7788; meta-disk internal; }
}

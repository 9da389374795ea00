resource exp {
    net {
        protocol C;
        after-sb-0pri discard-zero-changes;
        after-sb-1pri discard-secondary;
    }
    disk { fencing resource-and-stonith; }
    handlers {
        fence-peer "/usr/lib/drbd/crm-fence-peer.sh";
        after-resync-target "/usr/lib/drbd/crm-unfence-peer.sh";
    }
    device /dev/drbd5;
    disk /dev/vg0/exp;
    meta-disk internal;
    on ea { address 10.31.5.1:7790; }
    on eb { address 10.31.5.2:7790; }
}

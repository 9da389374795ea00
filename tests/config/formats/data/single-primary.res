resource webdata {
    protocol C;
    meta-disk internal;
    device /dev/drbd0;
    disk   /dev/vg0/drbd;
    handlers { split-brain "/usr/lib/drbd/notify-split-brain.sh root"; }
    net {
        allow-two-primaries no;
        after-sb-0pri discard-zero-changes;
        after-sb-1pri discard-secondary;
        after-sb-2pri disconnect;
        rr-conflict disconnect;
    }
    syncer { rate 33M; verify-alg sha1; }
    on guest1.example.com { address 10.0.2.4:7789; }
    on guest2.example.com { address 10.0.2.5:7789; }
}

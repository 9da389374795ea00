# /etc/drbd.d/data.res
resource data {
    options {
        quorum majority;
        on-no-quorum io-error;
        auto-promote no;
    }
    net {
        protocol C;
        verify-alg sha256;
        rr-conflict retry-connect;
    }
    volume 0 {
        device /dev/drbd10;
        disk /dev/vg_ssd/data;
        meta-disk internal;
    }
    on kvm-a { node-id 0; address 10.44.2.1:7900; }
    on kvm-b { node-id 1; address 10.44.2.2:7900; }
    on kvm-c { node-id 2; address 10.44.2.3:7900; }
    connection-mesh { hosts kvm-a kvm-b kvm-c; }
}

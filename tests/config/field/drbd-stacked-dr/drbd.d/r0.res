# /etc/drbd.d/r0.res
resource r0 {
    protocol C;
    device /dev/drbd0;
    disk /dev/sdb1;
    meta-disk internal;
    on erp1 { address 10.22.0.1:7788; }
    on erp2 { address 10.22.0.2:7788; }
}
resource r0-U {
    protocol A;
    net { sndbuf-size 10M; on-congestion pull-ahead; congestion-fill 8M; }
    handlers { fence-peer "/bin/true"; }
    disk { fencing dont-care; }
    stacked-on-top-of r0 {
        device /dev/drbd10;
        address 10.20.0.6:7790;
    }
    on dr-site {
        device /dev/drbd10;
        disk /dev/sdc1;
        address 192.0.2.60:7790;
        meta-disk internal;
    }
}

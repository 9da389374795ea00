resource mysql {
    net { protocol C; }
    device /dev/drbd1;
    disk /dev/vg0/mysql;
    meta-disk internal;
    on erp1 { address 10.22.0.1:7791; }
    on erp2 { address 10.22.0.2:7791; }
}

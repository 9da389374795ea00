resource data {
    net { protocol C; verify-alg sha1; shared-secret "Fog-Horn-3"; }
    volume 0 {
        device minor 1000;
        disk /dev/vg/data;
        meta-disk internal;
    }
    on one { node-id 0; address ipv4 10.1.5.1:7789; }
    on two { node-id 1; address ipv4 10.1.5.2:7789; }
    connection-mesh { hosts one two; }
}

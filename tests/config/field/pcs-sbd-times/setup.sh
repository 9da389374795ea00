#!/bin/sh
pcs cluster setup sbdc s1 addr=10.2.1.1 addr=10.2.2.1 s2 addr=10.2.1.2 addr=10.2.2.2
pcs stonith sbd device setup device=/dev/disk/by-id/wwn-0x1 watchdog-timeout=15 msgwait-timeout=15
pcs stonith sbd enable device=/dev/disk/by-id/wwn-0x1 SBD_WATCHDOG_TIMEOUT=15 SBD_DELAY_START=yes
pcs cluster start --all
pcs stonith create sbd fence_sbd devices=/dev/disk/by-id/wwn-0x1 pcmk_delay_max=10s
pcs property set stonith-timeout=60
pcs resource create ip IPaddr2 ip=10.2.3.4 op monitor interval=10s --group g
pcs resource create web nginx op monitor interval=10s --group g

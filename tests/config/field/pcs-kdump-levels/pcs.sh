pcs cluster setup c3 --force web-01 web-02 web-03
pcs stonith create kdump fence_kdump pcmk_reboot_action=off pcmk_host_list='web-01 web-02 web-03'
pcs stonith create rhev fence_rhevm ipaddr=rhevm.example login=admin@internal passwd=zz99 ssl=1 pcmk_host_map='web-01:w1;web-02:w2;web-03:w3' power_wait=3
pcs stonith level add 1 web-01 kdump
pcs stonith level add 2 web-01 rhev
pcs stonith level add 1 web-02 kdump
pcs stonith level add 2 web-02 rhev
pcs stonith level add 1 web-03 kdump
pcs stonith level add 2 web-03 rhev
pcs resource create vip1 IPaddr2 ip=10.72.4.1 cidr_netmask=24 --group lb
pcs resource create hap systemd:haproxy --group lb
pcs resource meta lb resource-stickiness=INFINITY
pcs alert create path=/var/lib/pacemaker/alert_snmp.sh id=snmp
pcs alert recipient add snmp value=10.72.9.1
pcs property set cluster-recheck-interval=2min

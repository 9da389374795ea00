"""What test_stack_states.py shares with other tests."""

SOCKETS = """\
-- sockets
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1318 1 0000000000000000 100
"""
HTTP = "   1: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1400 1 0 100\n"
HB_ACTIVE = (
    """\
hb Heartbeat is running on this machine.
node node2 active
node node1 active
rsc all
-- addresses
1: lo    inet 127.0.0.1/8 scope host lo\\       valid_lft forever preferred_lft forever
3: eth1    inet 192.168.60.11/24 brd 192.168.60.255 scope global eth1\\       valid_lft forever preferred_lft forever
3: eth1    inet 192.168.60.200/24 brd 192.168.60.255 scope global secondary eth1\\       valid_lft forever
-- mounts
/dev/root / ext4 rw,noatime 0 0
10.74.3.41:/srv/export/htdoc /var/www/html nfs4 rw,noatime,vers=4.2,hard,proto=tcp,timeo=50,retrans=2 0 0
"""
    + SOCKETS
    + HTTP
)
HB_IDLE = (
    """\
hb Heartbeat is running on this machine.
node node2 active
node node1 active
rsc none
-- addresses
3: eth1    inet 192.168.60.12/24 brd 192.168.60.255 scope global eth1\\       valid_lft forever preferred_lft forever
-- mounts
/dev/root / ext4 rw,noatime 0 0
"""
    + SOCKETS
)
HB_STOPPED = HB_IDLE.replace("is running", "is stopped").replace(
    "node node2 active\nnode node1 active\nrsc none", "rsc Cannot signon with heartbeat"
)


IPVS = """\
IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
TCP  C0A846C8:0050 rr
  -> C0A8463E:0050      Route   1      0          37
  -> C0A8463D:0050      Route   1      1          36
"""
MASTER = (
    """\
running
vrrp web MASTER
-- addresses
3: eth1    inet 192.168.70.11/24 brd 192.168.70.255 scope global eth1\\       valid_lft forever preferred_lft forever
3: eth1    inet 192.168.70.200/24 scope global secondary eth1\\       valid_lft forever preferred_lft forever
-- ipvs
"""
    + IPVS
    + SOCKETS
)

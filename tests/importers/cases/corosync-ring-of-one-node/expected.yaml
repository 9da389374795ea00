heartbeats: 2
notes: ['corosync.conf:12: 10.20.30.2 has no ring1_addr: Corosync refuses to start']

topology:
  stack.kind: pacemaker
  stack.token: 12.0
heartbeats: 2
notes: ["ha.cf:6: ping 10.0.0.1", "ha.cf:2: deadtime 12: replaced by Corosync.s token"]

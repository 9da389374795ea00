findings: []
topology:
  stack.token: 5.0
  stack.consensus: 7.5
made:
  adopted/corosync.conf: ["nodelist {", "ring1_addr: 10.1.2.2", "provider: corosync_votequorum"]

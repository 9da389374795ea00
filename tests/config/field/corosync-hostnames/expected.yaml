findings: []
topology:
  stack.token: 4.0
  stack.quorum.wait_for_all: true
made:
  adopted/corosync.conf: ["name: n1", "ring0_addr: 10.90.10.11", "ring1_addr: 10.90.11.12"]

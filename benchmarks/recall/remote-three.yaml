topologies: [web-remote]
vary:
  web-remote:
    nodes.node3: [{}]
    stack.quorum: [{policy: majority, wait_for_all: false, without_quorum: freeze}]
    stack.ping.rule: [must]
driver: virtual
time: 1h
seed: 90

findings:
- [cib.xml:9]
- [cib.xml:62]
- [cib.xml:67]
topology:
  services.ledger-ip.domain.nodes: [led1, led2, led3]
  stack.expected_down: []

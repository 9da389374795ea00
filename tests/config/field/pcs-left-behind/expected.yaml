findings:
- [pcs.sh:8]
- [pcs.sh:9]
- [pcs.sh:10]
topology:
  stack.expected_down: []

findings:
- [crm.txt:4]
- [crm.txt:23]
topology:
  fencing.method: none
  stack.quorum.without_quorum: ignore

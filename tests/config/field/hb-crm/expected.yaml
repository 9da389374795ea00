findings:
- [crm.txt:3]
- [crm.txt:11]
topology:
  stack.token: 15.0

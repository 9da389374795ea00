findings:
- [crm.txt:11, crm.txt:12]
- [crm.txt:18]
says:
- [crm.txt:9, stood in, two-node DRBD]

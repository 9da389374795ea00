findings:
- [crm.txt:4]
- [crm.txt:8]

findings:
- [crm.txt:8]
- [crm.txt:9]

findings:
- [crm.txt:13]

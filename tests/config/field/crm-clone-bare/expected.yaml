findings:
- [crm.txt:12]

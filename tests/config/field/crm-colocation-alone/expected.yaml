findings:
- [crm.txt:10]

findings:
- [crm.txt:30]

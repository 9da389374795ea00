findings:
- [crm.txt:7]

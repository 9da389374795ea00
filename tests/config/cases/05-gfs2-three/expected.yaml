findings:
- - crm.txt:52
- - crm.txt:39

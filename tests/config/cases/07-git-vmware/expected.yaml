findings:
- - crm.txt:37
  - crm.txt:24
- - crm.txt:13

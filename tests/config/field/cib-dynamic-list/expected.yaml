findings:
- [cib.xml:13]

findings:
- [cib.xml:12]

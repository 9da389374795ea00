findings:
- - cib.xml:27
  - cib.xml:39
- - cib.xml:84
- - cib.xml:83

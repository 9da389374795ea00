findings:
- - cib.xml:11
- - cib.xml:170
- - cib.xml:198
  - cib.xml:199
  - cib.xml:197

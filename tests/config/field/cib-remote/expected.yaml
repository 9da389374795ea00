findings: []
says:
- [cib.xml:10, left out, Pacemaker Remote]

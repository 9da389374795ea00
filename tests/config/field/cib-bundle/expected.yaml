findings: []
says:
- [cib.xml:8, left out, "bundle httpd: containers are not supported"]

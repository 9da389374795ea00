findings: []
says:
- [pcs.sh:11, left out, httpd-bundle is not a resource]

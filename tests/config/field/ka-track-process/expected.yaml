findings:
- [a/keepalived.conf:9, b/keepalived.conf:22]

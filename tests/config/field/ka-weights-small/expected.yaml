findings:
- [a/keepalived.conf:4]

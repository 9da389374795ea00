findings:
- [a/keepalived.conf:10, b/keepalived.conf:10]

findings:
- [d2/keepalived.conf:6, d1/keepalived.conf:15]

findings:
- - lb1/keepalived.conf:14
  - lb2/keepalived.conf:14
- - checks.conf:8

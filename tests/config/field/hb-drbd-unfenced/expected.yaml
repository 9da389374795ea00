findings:
- [drbd.conf:5]
- [ha.cf:1]

findings:
- [n1/ha.cf:1]

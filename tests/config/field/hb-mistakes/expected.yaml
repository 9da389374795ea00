findings:
- [n1/ha.cf:1]
- [n2/ha.cf:2, n1/ha.cf:2]
- [n2/authkeys:2, n1/authkeys:2]

findings:
- - beta/haresources:4
  - alpha/haresources:5
- - alpha/ha.cf:7
  - alpha/ha.cf:6

findings:
- - alpha/ha.cf:7
  - alpha/ha.cf:6

findings:
- - sbd-dump.txt:7
  - sbd-dump.txt:10

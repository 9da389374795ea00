findings:
- - drbd.d/global_common.conf:7
  - drbd.d/pgdata.res:6
- - crm.txt:39

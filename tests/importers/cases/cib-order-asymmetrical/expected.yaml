topology:
  services.vip2.after:
  - vip
notes:
- 'cib.xml:19: rsc_order o1 .*the stop order is undefined'

notes:
- 'a.conf:1: vrrp_script chk_gw .*not expressed'
- 'fall 4: one result is enough'
topology:
  services.WEB.group.1.name: haproxy

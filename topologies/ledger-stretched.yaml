# yaml-language-server: $schema=topology.schema.json
# Two data centres with a node each, and the arbitrator in a third site. It survives the loss of any site.
name: ledger-stretched
description: Two nodes in two sites, corosync-qnetd in a third; a ledger on DRBD (protocol C), VIP; Pacemaker, watchdog SBD

nodes:
  a1:
    site: A
    rc_local: &workarounds
      # Debian 13's DRBD waits 91 s for a fenced peer, because it cannot read Pacemaker 3's timestamps (defects.md).
      - >-
        sed -i -e 's| in_ccm=$x ;;| in_ccm=${x/#[1-9]*/true}; in_ccm=${in_ccm/#0/false} ;;|'
        -e 's| crmd=$x ;;| crmd=${x/#[1-9]*/online}; crmd=${crmd/#0/offline} ;;|' /lib/drbd/crm-fence-peer.sh
  b1: {site: B, rc_local: *workarounds}
  arbiter: {site: C, role: quorum-device, memory: 256M}

networks:
  heartbeat:  {role: heartbeat,  subnet: 10.110.1.0/24}
  service:    {role: service,    subnet: 192.168.110.0/24}
  storage:    {role: storage,    subnet: 10.110.3.0/24}
  management: {role: management, subnet: 10.110.4.0/24}

site_links:
  - {between: [A, B], latency: 2ms, bandwidth: 1Gbit}
  - {latency: 10ms, bandwidth: 100Mbit}

storage:
  drbd:
    - {name: r0, size: 64M, filesystem: ext4, protocol: C, fencing: resource-and-stonith, resync_rate: 10M,
       timeout: 2s, connect_int: 3s, ping_int: 3s}

stack:
  kind: pacemaker
  token: 3s
  dc_deadtime: 2s
  resource_stickiness: 100
  # With `stop`, a node whose link is back before its watchdog fires keeps running, while its peer considers it fenced.
  quorum: {policy: qdevice, device: arbiter, algorithm: ffsplit, device_timeout: 3s, sync_timeout: 9s, connect_timeout: 2s,
           without_quorum: suicide}
  resource_defaults: {failure-timeout: 30s}
  # Otherwise no monitor notices that a node has lost the service network.
  ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}

# A BMC is lost with its site. So a node without quorum must reset itself, and the other one waits for that.
fencing:
  method: sbd
  sbd: {watchdog_timeout: 10s}

services:
  ledger:
    group:
      # DRBD suspends all I/O until its lost peer counts as fenced. A monitor that gives up sooner restarts the service.
      - {kind: filesystem, drbd: r0, mountpoint: /srv/ledger, monitor_depth: 20, extra: &patient {operations: {monitor: {timeout: 60s}}}}
      - {kind: vip, address: 192.168.110.244, extra: {parameters: {nic: eth1, arp_count_refresh: 1}}}
      - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", deep_monitor: 5s, extra: *patient}
    domain: {nodes: [a1, b1], ordered: true, failback: false}
    failover_budget: 60s

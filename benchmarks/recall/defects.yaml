# Defects whose aimed scenario fails on a package of Debian, and not on a later one: see docs/reference/defects.md.
# `log` has patterns that must all occur in the lines of one node, from the sources that match `source`.
# `harm` has invariants of which the defect violates one. Without it, any will do.
patroni-overwrites-key:
  plan: patroni
  source: patroni
  log:
  - 'Lock owner: (\S+); I am \1\n(?:(?!Lock owner|promoted self).*\n)*?(?:Synchronous replication key updated by someone else|Postponing promotion)'
patroni-stale-primary:
  plan: patroni
  source: patroni
  log: ['(?m)^acquired session lock as a leader']
patroni-drops-sync:
  plan: patroni
  source: patroni
  log: [I am the leader but not owner of the lease, '"synchronous_standby_names" removed from configuration file']
  harm: [durability]
patroni-remembers-failsafe:
  plan: patroni
  source: patroni
  log:
  - 'continue to run as a leader because failsafe.*\n(?:(?!Lock owner|Selected new etcd).*\n)*?Lock owner: (\S+); I am (?!\1\n)\S+\n(?:.* GMT \[.*\n)*Demoting self \(immediate-nolock\)'
patroni-stale-etcd:
  plan: patroni
  source: patroni
  log:
  - 'Selected new etcd server.*\n(?:(?!Lock owner).*\n)*?Lock owner: (\S+); I am (?!\1\n)\S+\n(?:.* GMT \[.*\n)*Demoting self \(immediate-nolock\)'
patroni-skips-failsafe:
  plan: patroni
  source: patroni
  log:
  - 'etcd\.EtcdException: Could not get the list of servers.*\n(?:(?!Lock owner).*\n)*?failed to update leader lock'
pacemaker-moves-clone:
  plan: remote
  source: pacemaker
  log: ['Actions: Move\s+pool-daemon:\d']
remoted-exits-early:
  plan: remote
  source: pacemaker
  log: [exit because TLS connection was closed and 'shutting_down' set]
remoted-blocks:
  plan: remote
  source: pacemaker
  log: [start operation for remote1 .*Key was rejected by service]
delay-uses-up-timeout:
  plan: fence-delay
  source: pacemaker
  log: ['Delaying .* for 15s \| timeout=10s', Fencing did not complete within a total timeout]
timeout-without-unit:
  plan: fence-timeout
  source: pacemaker
  log: [Fence agent did not complete within 2s]
watchdog-fencing-never-ends:
  plan: watchdog
  source: pacemaker
  log: [No capable peers replied to device query within timeout]
unordered-shutdown:
  plan: ocfs2
  source: .
  log: ['ocfs2_\w+:\d+ ERROR: status = -5|Kernel panic.*OCFS2', '(?i)pacemaker.*shutting down|shutting down pacemaker']
statd-keeps-running:
  plan: nfs
  source: .
  log: [Failed to unmount a bind mount]

# Chosen without knowledge of the search: features/known_bad/fixed_*.feature
priority-delay-uses-up-timeout:
  plan: priority-delay
  source: pacemaker
  log: ['Delaying .* requested_delay=15s', Fencing did not complete within a total timeout]
scsi-new-session:
  plan: scsi
  source: kernel|fence_scsi
  log: ['reservation conflict\n(?:.*\n){0,3}Failed to verify 1 device']
  harm: [failover budget, lost member is fenced]
keepalived-never-binds:
  plan: keepalived
  source: (?i)keepalived
  log: ['bind unicast_src .* failed 99']
patroni-stale-standby:
  plan: patroni
  source: patroni
  log: ['(?:Assigning synchronous standby status to \[.+\]\n(?:(?!Synchronous standby status assigned|Assigning synchronous).*\n)*){2}Assigning synchronous']
  harm: [failover budget]
patroni-switchover-loses:
  plan: patroni-async
  source: patroni
  log: ['Demoting self \(graceful\)', Leader key released]
  harm: [durability]
patroni-drops-slot:
  plan: patroni-async
  source: patroni
  log: [requested WAL segment .* has already been removed]
remote-fenced-without-quorum:
  plan: remote-three
  source: pacemaker
  log: [unexpected client takeover, We can fence remote1 without quorum]
  harm: [fenced only for cause]
remote-loses-attributes:
  plan: remote-three
  source: pacemaker
  log: ['Removing all remote1 attributes.*\n(?:.*\n){0,600}?Actions: (?:Move|Stop)\s+web-vip\s+\( remote1']
  harm: [moved only for cause]
unit-start-fails-early:
  plan: systemd
  source: pacemaker
  log: ['Result of start operation for web-resource on \S+: error \(inactive\)']
unit-monitor-stays-pending:
  plan: systemd
  source: pacemaker
  log: ['Result of monitor operation for web-resource on \S+: pending']
  harm: [failover budget]

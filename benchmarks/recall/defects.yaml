# Defects whose aimed scenario fails on Debian 12's package, and not on Debian 13's: see docs/reference/recall.md.
# `log` has patterns that must all occur in the lines of one node, from the sources that match `source`.
patroni-overwrites-key:
  plan: patroni
  source: patroni
  log:
  - 'Lock owner: (\S+); I am \1\n(?:(?!Lock owner|promoted self).*\n)*?(?:Synchronous replication key updated by someone else|Postponing promotion)'
patroni-drops-sync:
  plan: patroni
  source: patroni
  log:
  - 'I am the leader but not owner of the lease\n(?:(?!Assigning synchronous).*\n)*?server signaled\n(?:(?!Assigning synchronous|I am the leader but).*\n)*?(?:\Z|No PostgreSQL configuration items)'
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

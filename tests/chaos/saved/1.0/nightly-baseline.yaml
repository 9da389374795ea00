# The findings that script/nightly accepts on the shipped topologies. docs/reference/chaos-files.md describes the format.
# Add only mechanisms that a saved run shows. If a setting fixes a finding, change the topology, unless it lacks that on
# purpose. A campaign prints the command that adds an entry. `script/corpus findings` does the same for the corpus.

# -- Clusters without fencing --

# Evidence: features/known_bad/directors.feature, and the corpus's episodes with seeds 10009 and 23015
- reason: Without fencing, a standby that misses heartbeats takes the service, and its owner keeps it.
  topologies: [lvs-keepalived, mysql-drbd-heartbeat, web-nfs-heartbeat]
  causes:
  - cut-one-by-one networks=heartbeat nodes=any
  - firewall answer=any networks=heartbeat node=any peers=any way=any
  - interface-down addresses=any networks=heartbeat node=any
  - link-flap networks=heartbeat node=any
  - link-loss networks=heartbeat receiver=any sender=any
  - network-cut networks=heartbeat node=any
  - network-cut networks=heartbeat,service node=any
  - network-cut networks=heartbeat,storage node=any
  - one-way networks=heartbeat receiver=any sender=any
  - packet-corrupt network=heartbeat node=any
  - packet-delay network=heartbeat node=any
  - packet-drop network=heartbeat
  - packet-hold network=heartbeat node=any
  - packet-kind-drop kind=any network=heartbeat
  - packet-loss-bursts network=heartbeat node=any
  - partition groups=any networks=heartbeat
  - rate-limit network=heartbeat node=any
  violations: &two-owners
    durability: [any]
    fence before takeover: [any]
    no split brain: [any]
    one instance: [any]
    single VIP owner: [any]
    single mount: [any]
    single writer: [any]
    clients behind a router: [{kind: any, after_safety_violation: true}]
    group together: [{kind: any, after_safety_violation: true}]
    failover budget: [{kind: any, after_safety_violation: true}]
    moved only for cause: [{kind: any, after_safety_violation: true}]

- reason: The same, where the advertisements use the service network.
  topologies: [haproxy-keepalived]
  causes:
  - link-flap networks=service node=any
  - packet-delay network=service node=any
  - packet-drop network=service
  - packet-kind-drop kind=any network=service
  - partition groups=any networks=service
  violations: *two-owners

# Evidence: features/known_bad/vrrp_mistakes.feature
- reason: Without fencing, a node that gets no CPU time or has lost its cluster daemon falls silent, but keeps the service.
  topologies: [haproxy-keepalived, lvs-keepalived, mysql-drbd-heartbeat, web-nfs-heartbeat]
  causes:
  - cpu-overload node=any
  - cpu-slow node=any
  - daemon-kill daemon=heartbeat node=any processes=any
  - daemon-kill daemon=keepalived node=any processes=all
  - daemon-hang daemon=keepalived node=any
  violations: *two-owners

# Evidence: the corpus's episode with seed 12001
- reason: Without fencing, a paused Heartbeat node resumes beside its successor. A paused standby considers the owner dead.
  topologies: [mysql-drbd-heartbeat, web-nfs-heartbeat]
  causes: [hang node=active, hang node=standby, stun node=active, stun node=standby]
  violations: *two-owners

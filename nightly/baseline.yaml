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

# Evidence: features/known_bad/hidden_failures.feature, and the corpus's episode with seed 10029
- reason: A paused master resumes as master, so nopreempt does not apply and it takes the address back.
  topologies: [lvs-keepalived]
  causes: [hang node=active, stun node=active, stun-again node=active]
  violations:
    moved only for cause: [{kind: unwanted-failback, nodes: [member, member]}]

# Evidence: the corpus's runs cases/redis-sentinel-chaos-everything-6ea30f and cases/redis-sentinel-chaos-power-53d1d9
- reason: A paused Redis primary resumes as VRRP master, and has the address again until its check fails. It rejects writes.
  topologies: [redis-sentinel]
  causes: [hang node=active, stun node=active, stun-again node=active]
  violations:
    fence before takeover: [address-taken-while-paused]
    single VIP owner: [old-owner-answered]
    moved only for cause: [{kind: unwanted-failback, after_safety_violation: true}]

# Evidence: the corpus's run selected/lvs-keepalived-chaos-power
- reason: A director that has just booted may hear no advertisement for 0.6 s. It then takes the address despite nopreempt.
  topologies: [lvs-keepalived]
  causes: [panic node=active, slow-boot node=any]
  violations:
    fence before takeover: [any]
    single VIP owner: [any]
    moved only for cause: [{kind: unwanted-failback, nodes: [active, standby]}]

# Evidence: features/known_bad/leftovers.feature
- reason: Without a track script, a director keeps the address while its service network is too slow.
  topologies: [lvs-keepalived]
  causes: [rate-limit network=service node=active]
  violations:
    failover budget: [any]

# Evidence: the corpus's run selected/lvs-keepalived-chaos-admin. With dont_track_primary, both would hold the address.
- reason: A director drops the address whenever its heartbeat link is down, even while the other director is stopped.
  topologies: [lvs-keepalived]
  causes:
  - start-interrupted node=any + later link-flap networks=heartbeat node=active
  - start-interrupted node=any + link-flap networks=heartbeat node=active
  violations:
    failover budget: [over-budget]

# Evidence: the corpus's run cases/lvs-keepalived-chaos-network-5cb92e
- reason: The same, while the heartbeat link of the other director is down too.
  topologies: [lvs-keepalived]
  causes: ["cut-one-by-one networks=heartbeat nodes=active,standby"]
  violations:
    failover budget: [over-budget]

# Evidence: the corpus's episode with seed 23000, and its run cases/mysql-drbd-heartbeat-chaos-everything-a52a7f
- reason: Heartbeat with haresources does not monitor its resources.
  topologies: [mysql-drbd-heartbeat, web-nfs-heartbeat]
  causes:
  - nfs-stale
  - vip-removed node=active service=any
  - service-kill node=active service=any
  - service-hang node=active service=any
  violations:
    failover budget: [any]

# -- Applications without a deep monitor --

# Evidence: the corpus's run selected/ledger-iscsi-chaos-everything
- reason: The monitor of the append workload's agent checks only that the process exists, so it does not notice a hang.
  topologies: [ledger-drbd, ledger-iscsi, ledger-multipath]
  causes: [service-hang node=active service=ledger]
  violations:
    failover budget: [never-returned]

# Evidence: the corpus's runs selected/haproxy-keepalived-chaos-everything and cases/haproxy-keepalived-hang-then-stop
- reason: keepalived does not restart HAProxy, so the service stays down while the other director is stopped.
  topologies: [haproxy-keepalived]
  causes:
  - service-kill node=active service=web + software-stop nodes=standby
  - service-hang node=active service=web + later software-stop nodes=any
  violations:
    failover budget: [over-budget]

# -- A software watchdog in a virtual machine --

# Evidence: the corpus's run selected/web-iscsi-sbd-chaos-load
- reason: softdog is paused with its machine, so a node that resumes after msgwait runs beside its successor for an instant.
  topologies: [web-iscsi-sbd]
  causes: [hang node=active, stun node=active]
  violations:
    fence before takeover: [any]
    one instance: [any]
    single VIP owner: [any]
    single mount: [any]

# -- Two-node clusters without a quorum device --

# Evidence: the corpus's run selected/kvm-ocfs2-chaos-load
- reason: A node that resumes just after it was declared lost has quorum alone, and wins the fence race if the delay favours it.
  topologies: [kvm-ocfs2]
  causes: [stun node=active, stun-again node=active]
  violations:
    fenced only for cause: [{kind: fenced, nodes: [active]}]

# -- Two failovers in one budget --

# Evidence: the corpus's run cases/kvm-machines-chaos-everything-8ac463
- reason: With failback, a guest keeps returning to a host with a slow link, whose pings succeed as soon as the load has left.
  topologies: [kvm-machines, kvm-ocfs2]
  causes: [rate-limit network=service node=active]
  violations:
    failover budget: [over-budget]
    moved only for cause: [interrupted-again]

# Evidence: the corpus's episode with seed 16000
- reason: pacemakerd gives up on a node that can open no files only after 25 s, and an earlier failover has used the rest of the budget.
  topologies: [services-3]
  causes: [partition groups=any networks=heartbeat + later file-exhaustion node=active]
  violations:
    failover budget: [over-budget]

# -- Defects of the cluster software; see docs/reference/defects.md --

# Evidence: features/known_bad/joining.feature, and the corpus's run selected/web-iscsi-chaos-admin
- reason: Pacemaker takes over without fencing if the membership splits while it starts.
  topologies: [web-iscsi]
  causes: [component-stop component=pacemaker how=any node=standby + unconfirmed link-flap networks=heartbeat node=any]
  violations: *two-owners

# Evidence: features/known_bad/membership.feature, and the corpus's run selected/services-3-chaos-network
- reason: Corosync keeps forming new memberships while two nodes hear a third, but not each other.
  topologies: [services-3, web-iscsi-3]
  causes: [partition-bridge networks=heartbeat node=any]
  violations:
    membership settles: [any]

# Evidence: the corpus's run cases/ledger-drbd-chaos-everything-07561c
- reason: A stale DRBD replica starts a new data generation when it meets a diskless primary, although the primary refuses it.
  topologies: [ledger-drbd]
  causes: [drbd-disk-failure node=active resource=r0]
  violations:
    no split brain: [split-brain]

# Evidence: the corpus's run cases/web-remote-chaos-everything-9aee14
- reason: pacemaker-remoted may not answer a new member while the old one hangs, and the healthy remote node is then fenced.
  topologies: [web-remote]
  causes: [hang node=standby, stun node=standby]
  violations:
    fenced only for cause: [{kind: fenced, nodes: [active-remote]}]

# Evidence: features/known_bad/one_instance.feature
- reason: The nginx agent needs 13 s to stop a hung nginx, and leaves its workers running with the port open.
  topologies:
  - services-3
  - web-iscsi
  - web-iscsi-3
  - web-iscsi-levels
  - web-iscsi-qdevice
  - web-iscsi-sbd
  - web-remote
  - web-upgrade
  causes: [service-hang node=active service=any, service-hang node=active-remote service=any]
  violations:
    fence before takeover: [any]
    failover budget: [any]
    one instance: [any]

# Evidence: the corpus's run selected/mysql-iscsi-chaos-everything
- reason: The MySQL agent reports a failed stop after killing a hung server, and the peer that would fence the node is down.
  topologies: [mysql-drbd, mysql-iscsi]
  causes: [service-hang node=active service=mysql + later slow-boot node=standby]
  violations:
    failover budget: [over-budget]

# Evidence: the corpus's runs selected/web-remote-chaos-everything and cases/web-iscsi-3-three-nodes-on-one-link
- reason: If only large packets are lost, the members keep their quorum, but Pacemaker neither fences nor recovers anything.
  topologies: [web-iscsi-3, web-remote]
  causes: [packet-size-drop network=heartbeat]
  violations:
    failover budget: [any]
    lost member is fenced: [any]

# The causes that script/nightly accepts on the shipped topologies. docs/reference/chaos-files.md describes the format.
# If a setting fixes a finding, change the topology. A campaign prints the command that adds an entry.

# -- Defects of the cluster software; see docs/reference/defects.md --

# {fault: service-hang, with: {node: the active node, service: web}}
- reason: The nginx agent needs 13 s to stop a hung nginx, and leaves its workers running with the port open.
  topologies: [services-3, web-bond, web-ipv6, web-iscsi, web-iscsi-3, web-iscsi-levels, web-iscsi-qdevice, web-iscsi-sbd,
               web-remote, web-upgrade]
  cause: stop-incomplete:nginx
  harm:
    one instance: {two-instances: 5min}  # until the fault is healed
    fence before takeover: {listen-taken-while-on: 0s}
    group together: {split: 5s}  # the workers outlast the address
    failover budget: {over-budget: 50s}

# {fault: software-stop, with: {nodes: [remote1]}}
- reason: pacemaker-remoted exits at once on SIGTERM, so its node is fenced (fixed upstream by pull request 3008).
  topologies: [web-remote]
  cause: remoted-exited
  harm:
    fenced only for cause: {fencing-requested: 0s, fenced: 0s}

# features/known_bad/joining.feature
- reason: Pacemaker takes over without fencing if the membership splits while it starts on one of two nodes.
  topologies: [apache-iscsi, web-ipv6, web-iscsi, web-iscsi-levels, web-upgrade]
  cause: peer-taken-for-stopped
  harm:
    single mount: {two-mounts: 5min}  # until the fault is healed
    single writer: {wrote-to-foreign-mount: 0s, two-writers: 0s}
    single VIP owner: {two-owners: 5min, old-owner-answered: 0s}
    one instance: {two-instances: 5min}
    fence before takeover: {mount-taken-while-on: 0s, address-taken-while-on: 0s, listen-taken-while-on: 0s}

# {fault: partition-bridge, with: {node: rs-03, networks: [heartbeat]}, for: 25s}
- reason: Diskless SBD does not reset a node that keeps forming memberships without quorum.
  topologies: [web-bond]
  cause: sbd-missed-quorum-loss
  harm:
    fence before takeover: {considered-fenced: 0s}

# features/known_bad/schedules/sbd-rejoin.yaml
- reason: Pacemaker assumes that diskless SBD has reset a node, even if that has regained quorum in the meantime.
  topologies: [web-bond]
  cause: sbd-quorum-regained
  harm:
    fence before takeover: {considered-fenced: 0s}

# {fault: clock-strobe, with: {node: the active node, seconds: 120}, for: 20s}
- &strobe
  reason: Diskless SBD takes Pacemaker for unresponsive while the clock jumps back and forth, and resets the node.
  topologies: [web-bond]
  cause: self-fencing after clock-strobe node=active
  harm:
    fenced only for cause: {fenced: 0s}
- {<<: *strobe, cause: self-fencing after clock-strobe node=standby}

# {fault: partition-bridge, with: {node: node2, networks: [heartbeat-a, heartbeat-b]}}
- reason: Corosync keeps forming memberships while one member hears two that do not hear each other.
  topologies: [mariadb-galera, pgsql-paf, services-3, web-bond, web-iscsi-3]
  cause: partial-partition
  harm:
    membership settles: {keeps-changing: 5min}  # until the fault is healed

# -- Limits of the test cluster --

# {fault: stun, with: {node: gfs-01, seconds: 1.7}}
- reason: Each of two nodes has quorum alone, so one that resumes from a pause may fence its healthy peer.
  topologies: [apache-iscsi, gfs2-drbd, gfs2-iscsi, ha-nfs, kvm-machines, kvm-ocfs2, ledger-drbd, ledger-iscsi, ledger-multipath,
               ledger-nfs, mysql-drbd, mysql-iscsi, orders-drbd, pgsql-iscsi, podman-iscsi, web-ipv6, web-iscsi, web-iscsi-levels, web-upgrade]
  cause: resumed-node-won-race
  harm:
    fenced only for cause: {fenced: 0s}

# {fault: reset, with: {node: db-01}}, and then {fault: daemon-respawn-loop, with: {node: db-03, daemon: corosync}}
- reason: Without SBD, a node whose Corosync dies keeps its resources until a healthy member with quorum can fence it.
  topologies: [apache-iscsi, ha-nfs, ledger-drbd, ledger-iscsi, ledger-multipath, ledger-nfs, mariadb-galera, mysql-drbd,
               mysql-iscsi, orders-drbd, pgsql-iscsi, pgsql-paf, podman-iscsi, services-3, web-ipv6, web-iscsi, web-iscsi-3,
               web-iscsi-levels, web-iscsi-qdevice, web-remote, web-upgrade]
  cause: corosync-died-unfenced
  harm:
    no service without quorum: {kept-running: 2min}  # until a member has booted, or the fault is healed
    failover budget: {over-budget+not-fenced: 2min}

# {fault: network-cut, with: {node: the active node, networks: [service]}}
- reason: There is no ping resource, because its updates would abort the transition during msgwait.
  topologies: [web-iscsi-sbd]
  cause: no-link-monitor
  harm:
    failover budget: {over-budget: 2min, never-returned: 2min}

# {fault: network-cut, with: {node: the active node, networks: [storage]}}
- reason: A hard mount cannot tell a lost path from a restart of the server, which the timeouts are meant to survive.
  topologies: [ledger-nfs]
  cause: nfs-server-silent
  harm:
    failover budget: {over-budget: 2min, never-returned: 2min}

# {fault: drbd-link-cut, with: {resource: r}}, and then {fault: power-off, with: {node: the active node}}
- reason: Like the deployment that it is modelled on, this cluster has no resource fencing for DRBD.
  topologies: [mysql-drbd-heartbeat]
  cause: drbd-stale-promoted
  harm:
    durability: {lost: 2min}
    no split brain: {split-brain: 0s}  # if the old primary returns

# {fault: link-flap, with: {node: the active node, networks: [service], down: 0.25, up: 0.5}}
- reason: ipfail misses its ping nodes only after deadtime, so the service stays behind a link that flaps faster.
  topologies: [mysql-drbd-heartbeat]
  cause: link-monitor-slow
  harm:
    failover budget: {over-budget: 150s}  # until the fault is healed

# {fault: stun, with: {node: the active node, seconds: 25}}
- reason: softdog is paused with its machine, so a node that resumes after msgwait runs beside its successor for an instant.
  topologies: [web-iscsi-sbd]
  cause: watchdog-paused
  harm:
    single mount: {two-mounts: 30s}  # for most of which one of them is paused
    fence before takeover: {mount-taken-while-paused: 0s, address-taken-while-paused: 0s, listen-taken-while-paused: 0s}
    single VIP owner: {two-owners: 1s, old-owner-answered: 0s}
    one instance: {two-instances: 1s}

# {fault: rate-limit, with: {node: lb1, network: service, kbit: 16}, for: 30s}
- reason: Without a track script, a director keeps the address while its service network is too slow.
  topologies: [lvs-keepalived]
  cause: no-monitor
  harm:
    failover budget: {over-budget: 45s, never-returned: 45s}

# {fault: mount-busy, with: {node: node1, service: orders, by: kernel}}, and then {fault: shutdown, with: {node: node1}}
- reason: A mount that the kernel keeps busy is given up after the stop's timeout, which leaves no time for the fencing.
  topologies: [orders-drbd]
  cause: operation-timed-out:Filesystem:stop
  harm:
    failover budget: {over-budget: 60s}

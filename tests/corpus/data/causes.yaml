# The runs in causes/. The cause and settings of each opening have all of `names`, and no sentence has any of `omits`.
drbd-constraint:
  names: ["constraint stayed", "crm-unfence-peer.sh"]
overloaded-node-wins-race:
  names: ["gfs-01 resumed, and fenced gfs-02"]
lossy-bmc:
  names: ["rejoined before its fencing was confirmed"]
nfs-lease:
  names: ["wait_for_leasetime_on_stop=true", "timeout=40s"]
hung-application:
  names: ["sends no request", "systemd:orders"]
long-token:
  names: ["for 32.6 s", "token 15000"]
  omits: ["fencing"]
missed-deadline:
  names: ["had not yet detected the loss of web-a", "waited for the fencing of web-a", "token 3000"]
  omits: ["requests failed"]
stale-replica:
  names: ["stale replica on bravo", "fencing dont-care"]
patroni-lag:
  names: ["maximum_lag_on_failover: 1024"]
leftover-ban:
  names: ["cli-ban-ledger-on-node2"]
long-deadtime:
  names: ["deadtime 18"]
long-msgwait:
  names: ["msgwait"]
  omits: ["nobody fenced", "never fenced"]
wrong-host-list:
  names: ["pcmk_host_list=rs-01.example.com"]
  omits: ["stickiness"]
small-weight:
  names: ["weight -5"]
sbd-start-mode:
  names: ["SBD_STARTMODE=clean"]
renamed-slaveof:
  names: ["rename-command SLAVEOF"]
masked-unit:
  names: ["nfs-mountd.service is masked"]
  omits: ["timeout="]
readable-authkeys:
  names: ["Bad permissions on keyfile"]
local-commit:
  names: ["synchronous_commit: local"]
router-id-mismatch:
  names: ["virtual_router_id 15"]
blocked-qnetd:
  names: ["network path to it from rs-02"]
  omits: ["algorithm"]
drbd-protocol:
  names: ["`protocol B` on node2"]
small-capacity:
  names: ["memory=1638"]
fence-on-failure:
  names: ["on-fail=fence"]
many-retries:
  names: ["retry 9"]
empty-master:
  names: ["appendonly no"]
queued-start:
  names: ["cmdb-checkin"]
missing-unfence-handler:
  names: ["returned 127 on elm", "crm-unfence-peer.sh"]
wrong-unicast-peer:
  names: ["10.33.3.21"]
disabled-sbd:
  names: ["fence device was disabled", "target-role=Stopped"]
  omits: ["msgwait"]
no-two-node:
  names: ["`two_node`, which corosync.conf does not set"]
  omits: ["wait_for_all"]
no-ipfail:
  names: ["ipfail"]
wrong-check-path:
  names: ["path /healthz"]
no-replication-access:
  names: ["no pg_hba.conf entry"]
  omits: ["synchronous_mode_strict"]
real-server-without-vip:
  names: ["real server", "on www1"]
  omits: ["track_script"]
wrong-masterauth:
  names: ["Unable to AUTH to MASTER"]
  omits: ["min-replicas"]
etcd-without-quorum:
  names: ["etcd had no quorum"]
  omits: ["ttl"]
stopped-qdevice:
  names: ["corosync-qdevice had exited"]
  omits: ["tie_breaker"]
forwarding-off:
  names: ["ip_forward"]
  xfail: "the nodes' sysctls are not saved, so the opening names only the symptom"
stopped-third-node:
  names: ["node3"]
outdated-replica:
  names: ["replication link"]
no-backup-running:
  names: ["no backup was running"]
  omits: ["advert"]
takeover-while-joining:  # a defect of Pacemaker, which starts the VIP only after the first violation
  names: ["took rs-02 for cleanly stopped"]
  omits: ["had not started"]
auto-failback-off:
  names: ["auto_failback off"]
auto-failback-on:
  names: ["auto_failback on"]
nopreempt:
  names: ["nopreempt"]
dropped-announcements:
  names: ["announcements did not reach the router"]
no-autostart:
  names: ["whether lb2 starts keepalived at boot"]
quorum-ignored:
  names: ["no-quorum-policy=ignore"]
patroni-no-watchdog:
  names: ["mode: 'off'"]
patroni-watchdog-reset:
  names: ["did not feed the watchdog"]
patroni-not-enabled:
  names: ["etcd.service is masked"]
sentinel-short-timeout:
  names: ["down-after-milliseconds fenceline 1000"]
sentinel-two-masters:
  names: ["min-replicas-to-write 0"]
sentinel-high-quorum:
  names: ["the quorum of 3"]
hang-with-prepare:
  names: ["sends no request", "systemd:tickets"]
  omits: ["prepare", "OCF_CHECK_LEVEL"]
secondary-loses-power:
  names: ["DRBD blocked writes", "ping-int 10"]
initiator-not-at-boot:
  names: ["Pacemaker did not start", "Failed to open"]
redis-conf-not-writable:
  names: ["CONFIG REWRITE failed"]
secondary-address-lost:
  names: ["192.168.71.201"]
address-before-export:
  names: ["had the address while nfs-export was not running", "the order of the group"]
  omits: ["grace"]
read-only-after-blip:
  names: ["Remounting filesystem read-only", "replacement_timeout = 5", "OCF_CHECK_LEVEL", "is cheaper"]
  omits: ["nobody wrote"]
scsi-fencing-busy-mount:
  names: ["only from its disks", "ledger-filesystem failed there", "fence_scsi"]
hung-nginx-unnoticed:
  names: ["reported no failure", "OCF_CHECK_LEVEL"]
hung-nginx:
  names: ["reported success, but left it active"]
remote-exits:
  names: ["left before its resources were stopped"]
paused-watchdog:
  names: ["paused with its machine"]
  omits: ["msgwait"]
sbd-misses-quorum-loss:
  names: ["memberships without quorum", "SBD did not reset it"]
  omits: ["stonith-watchdog-timeout"]
several-timeouts:
  names: ["`timeout=40s` of the demote", "`timeout=40s` of the stop", "notify"]
  omits: ["retrying"]
sbd-without-quorum:
  names: ["no-quorum-policy=ignore"]
reboot-within-token:
  names: ["for 49.6 s", "token 40000"]
late-fencing:
  names: ["had booted again", "priority-fencing-delay=60s"]
exempt-then-adverts:
  names: ["for 32.2 s", "advert_int 10"]
  omits: ["no backup"]
stop-after-handover:
  names: ["the stop of web-daemon on rs-02 timed out"]
  omits: ["never fenced"]
booted-alone:
  names: ["initdead 20"]
  omits: ["deadtime"]
peer-had-left:
  names: ["the fencing of rs-02 failed"]
  omits: ["token"]
partial-partition:
  names: ["node2 heard members that did not hear each other"]
resumed-node:
  names: ["gfs-01 resumed, and fenced gfs-02"]
silent-nfs-server:
  names: ["an NFS server that did not answer"]
strobing-clock:
  names: ["rs-01 reset itself"]
controller-restarting:
  names: ["longer than the monitor of web-daemon can explain"]
  omits: ["interval=2s"]
sbd-cannot-start:
  names: []
  omits: ["monitor"]
announced-on-cut-cable:
  names: ["cut"]
  omits: ["did not announce"]
killed-before-flush:
  names: ["its process ended", "innodb_flush_log_at_trx_commit=0"]
two-faults-on-lvs:
  names: ["delay_loop 60"]
sticky-clients:
  names: ["persistence_timeout"]
  omits: ["had not removed"]
switchover-then-cut:
  names: ["the leader key of db1 to expire"]
  omits: ["keepalived"]
standby-with-a-spare:
  names: []
  omits: ["could not fail over"]
unmonitored-listener:
  names: ["web-resource has no active monitor"]
  omits: ["web-daemon", "OCF_CHECK_LEVEL"]
kill-then-brief-drop:
  names: ['the process of "web" is killed', "interval=55s"]
  omits: ["packets"]
redis-full-resync:
  names: ["the master redis-02 refused", "full resync"]
  omits: ["redis-01"]
hung-balancer:
  names: ["on lb"]
  omits: ["monitor", "nginx"]
strict-drops-traffic:
  names: ["lb2 had the address", "setting firewall drop rule"]
  omits: ["clock", "www1"]
balancer-cannot-bind:
  names: ["lb2 was in the FAULT state", "cannot bind socket"]
  omits: ["Look at"]
address-lists-differ:
  names: ["unexpected ip number count"]
  omits: ["path of VRRP"]
no-replication-entry:
  names: ["no pg_hba.conf entry for replication"]
  omits: ["ttl", "not found"]
interface-renamed:
  names: ["nic=eth1", "tried no other node"]
  omits: ["no recovery"]
device-held-open:
  names: ["held open"]
wrong-binary:
  names: ["AH00526"]
  omits: ["standby=on"]
agent-not-installed:
  names: ["drbd-r0 on node2", "Not installed"]
  omits: ["promotion score"]
handler-differs:
  names: ['crm-fence-peer.8.sh"` on node2']
  omits: ["node2 had failed"]
stale-file-handles:
  names: ["error = -116"]
  omits: ["grace"]
vrrp-passwords-differ:
  names: ["invalid passwd"]
  omits: ["duplicated"]
slow-redis-command:
  names: ["6.1 s after the command", "down-after-milliseconds"]
etcd-without-space:
  names: ["no space"]
  omits: ["synchronous"]
protected-replicas:
  names: ["+sdown slave"]
remote-ping-erased:
  names: ["pingd is not set"]
  omits: ["the monitor of ping"]
second-promotion:
  names: ["db-02 was promoted", "had stopped db-01"]
  omits: ["network-cut"]
corosync-keeps-dying:
  names: ["Corosync had died on rs-02"]
  omits: ["waited for the start"]
corosync-killed-alone:
  names: ["Corosync had died on db-03", "no healthy member with quorum"]
  omits: ["file-exhaustion"]
stale-after-reboots:
  names: ["the stale replica on vm01", "vm02 had gone on"]
script-unsafe:
  names: ["Disabling track script check-web"]
  omits: ["hangs", "clock"]
check-echo:
  names: ["VRRP_Script(check-web) succeeded", "check.sh"]
  omits: ["hangs"]
mysql-uid:
  names: ["/data/mysql is not writable"]
  omits: ["could have run"]
stale-sentinels:
  names: ["3 of the 5 Sentinels", "known-sentinel"]
  omits: ["failover-timeout"]
primary-disk-full:
  names: ["No space left on device"]
  omits: ["synchronous"]
corosync-and-controller-die:
  names: ["Corosync had died on node1"]
  omits: ["resync"]
rejoined-before-reset:
  names: ["rs-02 was without quorum for only 0.0", "Pacemaker assumed"]
  omits: ["stun", "SBD_WATCHDOG_DEV"]
sbd-without-disk:
  names: ["SBD could not read its disks when it started on rs-02"]
  omits: ["throttle"]

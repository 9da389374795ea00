# See fenceline.diagnosis.advice.

# -- membership and quorum --
member-detection: &token
  purpose: These timeouts keep a short pause or packet loss from getting a healthy node fenced.
  try:
  - {stack.token: at most 3s, stack.consensus: at most 4s, "stack.corosync.*token*": 3000}
  - {stack.quorum.sync_timeout: at most 6s, stack.quorum.device_timeout: at most 3s}
live-member-lost:
  is_symptom: true
  purpose: A short timeout finds a dead node sooner.
  try:
  - {stack.token: at least 3s}
wait-for-all:
  purpose: It keeps a node that boots alone from fencing the healthy ones.
  try:
  - {stack.quorum.wait_for_all: false}
no-quorum:
  is_symptom: true
  purpose: Quorum keeps both sides of a split from running the service.
  try:
  - {stack.quorum.policy: two_node}
quorum-ignored:
  try:
  - {stack.quorum.without_quorum: stop, "*.no-quorum-policy": stop}
configurations-differ: {}
keys-differ: {}
partial-partition: {}

# -- fencing --
no-fencing:
  try:
  - {"*.stonith-enabled": true}
  - {fencing.method: ipmi, fencing.delay.$standby: at least 4s}
fencing-not-required:
  try:
  - {"*.requires": fencing, "*.startup-fencing": true}
startup-fencing:
  purpose: A node that boots must fence a peer that it cannot see, unless it waits for that peer.
  try:
  - {stack.quorum.wait_for_all: true}
  - {stack.quorum.without_quorum: stop, "*.no-quorum-policy": stop}
fence-race: &race
  purpose: A delay decides which node survives when each fences the other.
  try:
  - {fencing.delay.$standby: at least 4s}
mutual-fencing: *race
resumed-node-won-race:
  purpose: A delay lets its node win every race, even after a pause. Only a third vote can tell which node was healthy.
corosync-died-unfenced:
  purpose: Pacemaker stops nothing when it loses Corosync. SBD then resets the node without another member.
fencing-delay:
  purpose: The delay keeps two nodes from fencing each other at once.
  try:
  - {"fencing.delay*": at most 4s, fencing.priority_delay: at most 4s, "*.priority-fencing-delay": at most 4s,
     "*.pcmk_delay_*": at most 4s}
fencing-wait:
  purpose: The wait makes sure that the node is off before its services move.
  try:
  - {fencing.power_wait: at most 2s, "*.power_wait": at most 2s}
  - {"*.watchdog_timeout": at most 5s, "*.msgwait": at most 10s}
fencing-timed-out:
  try:
  - {fencing.timeout: at least 60s, "*.stonith-timeout": at least 60s, "*.pcmk_*_timeout": at least 60s}
  - {"fencing.delay*": at most 4s, fencing.priority_delay: at most 4s, "*.power_wait": at most 2s}
fence-device-faulty:
  is_symptom: true
  try:
  - {fencing.bmc_supply: own}
no-fence-device: {}
fence-device-disabled: {}
fenced-from-disks-only:
  purpose: Fencing from the disks protects the data, but neither unmounts nor releases anything.
  try:
  - {fencing.method: ipmi}
fencing-unconfirmed:
  is_symptom: true
  try:
  - {"*.msgwait": at least 10s}
watchdog-paused:
  purpose: Only a watchdog outside the machine keeps counting while that is paused.
self-fencing:
  is_symptom: true
  purpose: The watchdog resets a node that hangs before the others take its services.
  try:
  - {"*.watchdog_timeout": at least 5s}
rejoined-before-fenced:
  try:
  - {"*.delay_start": at least 30s}
fenced-off:
  purpose: A node that stays off cannot start a loop of fencings.
  try:
  - {fencing.action: reboot, "*.stonith-action": reboot}
sbd-refused: {}
sbd-without-disk: {}
sbd-missed-quorum-loss: {}
sbd-quorum-regained: {}
remoted-exited: {}
peer-taken-for-stopped: {}

# -- monitors --
no-monitor:
  try:
  - {"services.$service.group.*.monitor": at least 5s, "*.monitor.enabled": true}
monitor-slow:
  purpose: A longer interval loads the node less, and a longer timeout tolerates a busy one.
  try:
  - {"services.$service.group.*monitor": at most 7s, "*.monitor.interval": at most 5s}
  - {"*.monitor.timeout": at most 20s, "stack.operation_defaults.*timeout": at most 20s}
monitor-shallow: &shallow
  purpose: A shallow monitor is cheaper, but does not use the resource as a client does.
  try:
  - {"services.$service.group.*.deep_monitor": at least 5s}
monitor-shallow:Filesystem:
  <<: *shallow
  try:
  - {"services.$service.group.*.monitor_depth": 20}
no-link-monitor:
  try:
  - {stack.ping: {hosts: [client], rule: relocate, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}}
  - {stack.ping: {hosts: [client], rule: must, attempts: 1, timeout: 1s, monitor: 5s, dampen: 8s}}
link-monitor-slow:
  purpose: These keep the service in place if one ping is lost, or if all nodes lose the pinged host.
  try:
  - {stack.ping.dampen: at most 8s, stack.ping.monitor: at most 5s, stack.ping.timeout: at most 1s, stack.ping.attempts: 1}
  - {stack.ping.rule: relocate}

# -- operations --
operation-slow:
  try:
  - {"*.start-delay": 0s}
  - {"*.grace": at most 15s}
operation-timed-out:
  purpose: The timeout limits how long an operation that hangs holds up the recovery.
  try:
  - {"*.operations.*.timeout": at least 20s, "stack.operation_defaults.*timeout": at least 20s}
  - {"*.operations.*.timeout": at most 20s, "stack.operation_defaults.*timeout": at most 20s}
operation-failed:
  is_symptom: true
  try:
  - {"*.on-fail": restart}
stop-incomplete: {}
started-outside-cluster: {}
no-recovery:
  purpose: After an invalid configuration, or with such a policy, a failed resource waits for a cleanup.
  try:
  - {"*.on-fail": restart, services.$service.recovery: restart, "*.stonith-enabled": true}
retried-in-place: &threshold
  purpose: A restart in place avoids a move for a single failure.
  try:
  - {stack.migration_threshold: 2, stack.start_failure_is_fatal: true, "*.start-failure-is-fatal": true}
restarted-in-place: *threshold
fail-count:
  purpose: The fail count keeps a service away from a node on which it has failed.
  try:
  - {stack.resource_defaults.failure-timeout: 10s, "services.*.failure-timeout": at most 10s, "*.cluster-recheck-interval": at most 60s}
grace-period:
  purpose: During the grace period, former clients reclaim their locks.
  try:
  - {"*.grace": at most 15s}
address-without-resource:
  purpose: A group starts in its order and stops in reverse, so an address that comes last is up only while all else is.
transition-delay:
  purpose: The delay lets the scheduler react once to several changes.
  try:
  - {"*.transition-delay": 0s}

# -- placement --
maintenance-mode: &unmanaged
  try:
  - {"*.maintenance-mode": false, "*.maintenance": false, "*.is-managed": true}
unmanaged: *unmanaged
shutdown-lock:
  purpose: The lock keeps services in place while their node reboots.
  try:
  - {"*.shutdown-lock": false}
location-ban:
  is_symptom: true
  try:
  - {stack.ping.rule: relocate}
  - {services.$service.domain.restricted: false}
  - {"config.cib.constraints.cli-*": ""}
no-location:
  try:
  - {"*.symmetric-cluster": true}
stickiness-too-low:
  is_symptom: true
  purpose: Stickiness keeps a running service from moving to a node that is only slightly better.
  try:
  - {"*.resource?stickiness": 10000}
stickiness-too-high:
  purpose: Stickiness avoids a second outage when a preferred node returns.
no-capacity: {}
anti-colocation: {}

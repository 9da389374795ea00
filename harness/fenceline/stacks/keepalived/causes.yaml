# See fenceline.diagnosis.advice.
member-detection:
  purpose: The backup waits for three advertisements, so that one lost packet does not give the address two owners.
  try:
  - {stack.advert_interval: at most 1s, "*.advert_int": 1, "*.down_timer_adverts": 3}
advertisements-missed:
  is_symptom: true
  try:
  - {stack.adverts_on: service}
  - {$instance.interface: $device}
  - {stack.advert_interval: at least 1s}
  - {stack.extra.global_defs.vrrp_startup_delay: 2}
real-server-detection:
  purpose: Intervals and retries keep one slow reply from removing a healthy server.
  try:
  - {"services.$service.group.*.interval": at most 1s, "services.$service.group.*.timeout": at most 1s,
     "services.$service.group.*.retries": 1}
  - {"services.$service.group.*.monitor": at most 1s}
  - {"services.$service.group.*.check": http}
persistence:
  purpose: Persistence keeps the requests of one session on one server.
  try:
  - {"*.persistence_timeout": 0}
no-monitor:
  try:
  - {$instance.track_script: $script}
  - {config.keepalived.vrrp_script.service_works.script: $check, config.keepalived.vrrp_script.service_works.fall: 2,
     config.keepalived.vrrp_script.service_works.interval: 2, $instance.track_script: service_works}
  - &link {$instance.track_interface: $device}
monitor-shallow:
  is_symptom: true
  purpose: A check has to exit with an error whenever the service does not work.
  try:
  - {config.keepalived.vrrp_script.$script.script: $check}
  - *link
monitor-slow:
  is_symptom: true
  purpose: The interval and `fall` keep one failed check from moving the address.
  try:
  - {stack.check_interval: at most 1s, "stack.track_scripts.*.interval": at most 1s, "stack.track_scripts.*.fall": 2,
     "*.vrrp_script.*.interval": at most 1s, "*.vrrp_script.*.fall": at most 2}
check-failed:
  is_symptom: true
  purpose: A low `fall` moves the address sooner.
  try:
  - {"stack.track_scripts.*.fall": 3, "*.vrrp_script.*.fall": at least 3}
weight-too-small: &weight
  purpose: A weight leaves the address on a failing node if the backup is no better.
  try:
  - {stack.check_weight: 0, "stack.track_scripts.*.weight": 0, "*.vrrp_script.*.weight": 0}
no-preemption: *weight
failback:
  purpose: Preemption restores the planned placement, at the cost of a second outage.
  try:
  - {$instance.state: BACKUP, $instance.nopreempt: true}
  - {$instance.state: BACKUP, $instance.nopreempt: true, "*.vrrp_script.*.weight": 0}
master-at-boot:
  try:
  - {"stack.states.*": BACKUP, "*.vrrp_instance.*.state": BACKUP}
no-failback:
  purpose: Without preemption, a node that returns causes no second outage.
  try:
  - {stack.preempt_delay: 0s}
instances-differ: {}
wrong-peer: {}
address-left: {}

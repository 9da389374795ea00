# See fenceline.diagnosis.advice.
member-detection: &timeouts
  purpose: These times let the leader survive a short outage of etcd or the network.
  try:
  - {stack.ttl: at most 20s, stack.loop_wait: at most 4s, stack.retry_timeout: at most 5s}
monitor-slow: *timeouts
lease-not-renewed:
  is_symptom: true
  purpose: A leader that cannot renew its key steps down, so that there are never two.
  try:
  - {stack.failsafe_mode: true}
restart-in-place:
  purpose: A restart in place loses no commit, as a failover may.
  try:
  - {config.patroni.primary_start_timeout: 10}
replica-lag:
  purpose: The limit bounds the commits that a failover loses.
  try:
  - {"*.maximum_lag_on_failover": 1048576}
no-fencing:
  try:
  - {stack.watchdog: required}
asynchronous-replication:
  purpose: Without synchronous mode, commits are faster and go on while no replica is left.
  try:
  - {stack.synchronous_mode: strict}
local-commit:
  try:
  - {"*.synchronous_commit": "on"}
no-synchronous-standby:
  is_symptom: true
  purpose: Synchronous mode keeps a failover from losing commits.
paused:
  try:
  - {"*.pause": false}
nofailover: {}
no-watchdog: {}
wal-removed:
  try:
  - {"*.use_slots": true}
not-rewound:
  try:
  - {config.patroni.postgresql.use_pg_rewind: true}
  - {config.patroni.postgresql.remove_data_directory_on_diverged_timelines: true}

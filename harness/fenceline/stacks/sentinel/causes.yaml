# See fenceline.diagnosis.advice.
member-detection:
  purpose: The timeout keeps a short pause from starting a failover.
  try:
  - {stack.down_after: at most 5s}
live-member-lost:
  is_symptom: true
  try:
  - {stack.down_after: at least 5s}
failover-retry: &retry
  purpose: The timeout lets one failover end before the next begins.
  try:
  - {stack.failover_timeout: at most 10s}
not-elected: *retry
no-majority:
  purpose: A Sentinel counts every other that it has ever seen, until `SENTINEL RESET`.
tilt: {}
role-not-saved: {}
writes-refused:
  is_symptom: true
  try:
  - {"*.min-replicas-to-write": 1}
no-fencing:
  purpose: A master that needs replicas to write limits what is lost while it is cut off.
restarted-empty:
  try:
  - {stack.persistence: always}
eviction:
  try:
  - {"*.maxmemory-policy": noeviction}
asynchronous-replication:
  purpose: A master that needs replicas to write limits what is lost while it is cut off.
  try:
  - {stack.redis.min-replicas-to-write: 1, stack.redis.min-replicas-max-lag: 3}

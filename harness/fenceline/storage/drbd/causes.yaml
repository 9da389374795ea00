# See fenceline.diagnosis.advice.
drbd-peer-detection:
  purpose: These timeouts keep a short delay of the peer from ending the replication.
  try:
  - {"storage.drbd.*.timeout": at most 2s, "storage.drbd.*_int": at most 3s}
drbd-stale-promoted: &fencing
  purpose: Resource fencing keeps a replica that has missed writes from being promoted.
  try:
  - {"storage.drbd.*.fencing": resource-and-stonith}
drbd-split-brain:
  <<: *fencing
  is_symptom: true
drbd-constraint-stayed: &constraint
  purpose: The constraint keeps a replica that has missed writes from being promoted.
drbd-peer-outdated: *constraint
drbd-asynchronous:
  purpose: An asynchronous protocol makes writes faster.
  try:
  - {"storage.drbd.*.protocol": C}
drbd-resync:
  purpose: The rate leaves bandwidth to the application.
  try:
  - {"storage.drbd.*.resync_rate": 10485760}

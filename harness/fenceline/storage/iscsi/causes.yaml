# See fenceline.diagnosis.advice.
iscsi-path-timeout:
  purpose: These timeouts keep a short loss of the path from failing I/O.
  try:
  - {storage.iscsi.replacement_timeout: at most 5s, storage.iscsi.noop_interval: at most 2s, storage.iscsi.noop_timeout: at most 2s}
multipath-queueing:
  purpose: Queueing keeps a short loss of all paths from failing I/O.
  try:
  - {"*.no_path_retry": fail}

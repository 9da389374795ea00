# See fenceline.diagnosis.advice.
nfs-server-silent:
  purpose: Long timeouts keep a restart of the server from getting its clients fenced.

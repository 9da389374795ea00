notes:
- 'cib.xml:13: haproxy: not expressed: a topology supports it only with keepalived'
without:
- no such daemon

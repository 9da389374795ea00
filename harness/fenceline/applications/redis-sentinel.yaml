# Redis as Sentinel manages it, on every member. Its settings are under `stack` in the topology.
agent: systemd:redis-server
port: 6379
process: redis-server
writable: true
packages: [redis-server, redis-sentinel]
local_disk: {mountpoint: /srv/redis, size: 128M}
# A replica refuses a script that starts with #!, because it might write. The configuration file has the node's name.
probe:
  redis: >-
    EVAL "#!lua\nreturn redis.call('INFO', 'server'):match('config_file:%S*/(%S+)%.conf')" 0
probe_interval: 50ms
setup:
  - chown redis:redis @mountpoint@

# nginx as a unit that needs a slow cache for its start, and a registry for its cleanup.
topologies: [web-iscsi]
vary:
  web-iscsi:
    stack.resource_defaults: [{failure-timeout: 60s}]
    services.web.failover_budget: [40s]
    services.web.group:
    - - {kind: vip, address: 192.168.98.244, extra: {parameters: {nic: eth1}}}
      - kind: resource
        agent: systemd:nginx
        port: 80
        process: nginx
        probe: {http: /}
        monitor: 5s
        extra: {operations: {start: {timeout: 100s}, monitor: {timeout: 10s}, stop: {timeout: 10s}}}
        files:
          /etc/nginx/sites-enabled/default: "server { listen 80; return 200; }"
          /etc/systemd/system/nginx.service.d/needs.conf: |
            [Unit]
            Wants=cache.service
            After=cache.service
            [Service]
            ExecStopPost=-/usr/bin/socat -u TCP:127.0.0.1:8500 -
            TimeoutStopSec=5min
          /etc/systemd/system/cache.service: |
            [Service]
            ExecStartPre=/bin/sleep 5
            ExecStart=/bin/sleep infinity
          /etc/systemd/system/registry.service: |
            [Service]
            ExecStart=/usr/bin/socat TCP-LISTEN:8500,bind=127.0.0.1,fork,reuseaddr EXEC:/bin/true
          /etc/systemd/system/pacemaker.service.d/needs.conf: |
            [Unit]
            Wants=cache.service registry.service
            After=cache.service registry.service
driver: virtual
time: 1h
seed: 90

topologies: [web-remote]
vary:
  web-remote:
    services.pool:
    - {active: all, group: [{kind: daemon, name: nginx, port: 8080, document_root: /srv/pool}], meta: {resource-stickiness: 1}}
driver: virtual
time: 1h
seed: 90

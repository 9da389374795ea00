name: store
nodes: {e1: {}, e2: {}, e3: {}}
networks:
  service:    {role: service,    subnet: 192.168.50.0/24}
  management: {role: management, subnet: 10.9.0.0/24}
guest: {packages: [etcd-server, etcd-client]}
provision:
  script: ../build.sh
  applications:
    store:
      port: 2379
      probe: {http: /health}
      probe_interval: 100ms
      records:
        write: {command: "etcdctl --endpoints @address@:@port@ put @record@ x"}
        read: {command: "etcdctl --endpoints @address@:@port@ get --prefix record --keys-only"}
stack:
  kind: declared
  units: [etcd]
  leader: curl -s http://127.0.0.1:2379/metrics | grep -qx 'etcd_server_is_leader 1'
services:
  store: {failover_budget: 10s}

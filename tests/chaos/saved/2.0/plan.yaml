topologies: [haproxy-keepalived]
profiles: {power: 1}
driver: virtual
length: 30s
episodes: 3
seed: 1

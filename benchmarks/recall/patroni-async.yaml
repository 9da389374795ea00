topologies: [pgsql-patroni]
vary:
  pgsql-patroni:
    stack.synchronous_mode: ["off"]
    # archive_timeout stands in for a load that fills WAL segments.
    stack.parameters:
    - {wal_keep_size: 16MB, checkpoint_timeout: 30s, archive_mode: "on", archive_command: /bin/true, archive_timeout: 12s}
    services.pgsql.guarantees:
    - {rpo: 2s, write_quorum: 1, vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}
driver: virtual
time: 1h
length: 100s
seed: 90

# PostgreSQL as Patroni runs it, on every member. Clients need the primary, so the query divides by zero on a replica.
agent: systemd:patroni
port: 5432
process: postgres
# Each probe starts a PostgreSQL process, and Patroni and etcd also need CPU time.
probe_interval: 1s
packages: [postgresql-15]
probe: {pgsql: "select current_setting('fenceline.node'), 1 / (not pg_is_in_recovery())::int"}

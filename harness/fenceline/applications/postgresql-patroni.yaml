# PostgreSQL as Patroni runs it, on every member. Its settings are under `stack` in the topology.
agent: systemd:patroni
port: 5432
process: postgres
writable: true
packages: [postgresql]
local_disk: {mountpoint: /srv/pgsql}
# Clients need the primary, so the query divides by zero on a replica.
probe: {pgsql: "select current_setting('fenceline.node'), 1 / (not pg_is_in_recovery())::int"}
# Each probe starts a server process. On uml, more probes overload the primary.
probe_interval: 500ms
setup:
  - ln -sfn /usr/lib/postgresql/[0-9]* /usr/local/pgsql  # each release has another version
  - install -d -o postgres -g postgres /run/postgresql @mountpoint@
  # All nodes start from the empty database that Debian's package has created in the guest image. They start as replicas,
  # and Patroni promotes one.
  - >-
    [ -e @mountpoint@/created ] || { cp -a /var/lib/postgresql/*/main @mountpoint@/data &&
    runuser -u postgres -- touch @mountpoint@/data/postgresql.conf @mountpoint@/data/standby.signal &&
    rm -f @mountpoint@/data/postmaster.opts && touch @mountpoint@/created && sync -f @mountpoint@; }

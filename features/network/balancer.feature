Feature: A balancer in place of a floating address
  As in a cloud, clients connect to a balancer. It follows a failover only when its health probe has noticed it.

  Scenario: The balancer follows the service to the standby
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {lb: {role: balancer, memory: 256M}}
      services:
        web:
          balancer: {node: lb, probe_port: 62000}
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www}
            - {kind: daemon, name: nginx}
            - {kind: resource, agent: "ocf:heartbeat:azure-lb", parameters: {port: 62000}, packages: [netcat-openbsd]}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds

  @known_bad
  Scenario: A slow health probe misses the budget
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {lb: {role: balancer, memory: 256M}}
      services: {web: {balancer: {node: lb, interval: 15s, threshold: 3}}}
      """
    And the invariant "failover budget" is expected to be violated
    When the power of the active node is cut
    Then the invariant "failover budget" is violated within 45 seconds

  Scenario: The balancer asks Patroni for its primary
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      nodes: {lb: {role: balancer, memory: 256M}}
      services:
        pgsql:
          balancer: {node: lb, probe_port: 8008, probe_path: /primary, interval: 2s}
          group: [{kind: resource, daemon: postgresql-patroni}]
      """
    When the power of the primary is cut
    Then a replica is promoted within 45 seconds
    And no acknowledged record of "pgsql" is lost

  @known_bad
  Scenario: A probe that every member passes sends clients to the replicas
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      nodes: {lb: {role: balancer, memory: 256M}}
      services:
        pgsql:
          balancer: {node: lb, probe_port: 8008, probe_path: /health}
          group: [{kind: resource, daemon: postgresql-patroni}]
          guarantees: {vip_reads: {max_staleness: null, monotonic: false, linearizable: false}}
          failover_budget: 10s
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "recovery" may also be violated
    When 40 seconds pass

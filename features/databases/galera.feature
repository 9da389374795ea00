Feature: MariaDB Galera under Pacemaker
  Every node accepts writes. After all nodes have stopped, the one with the newest data must start the cluster.

  @fencing
  Scenario: The VIP moves to another Galera node when its node loses its power
    Given the topology "mariadb-galera" is up and "mysql" is answering
    When the power of the active node is cut
    Then "mysql" fails over within 30 seconds
    And no acknowledged record of "mysql" is lost
    When the active node is switched on
    Then the active node follows as a replica within 120 seconds
    And the history was linearizable

  @control
  Scenario: After all Galera nodes have crashed in turn, the newest one starts the cluster
    Given the topology "mariadb-galera" is up and "mysql" is answering, with
      """
      fencing: {action: "off"}
      """
    And an outage of "mysql" is expected: no node has power
    When the power of the node "db-03" is cut
    Then 50 more records are acknowledged by "mysql" within 45 seconds
    When the power of the node "db-02" is cut
    And the power of the node "db-01" is cut
    And all faults are healed
    Then "mysql" answers within 60 seconds, counted from "all faults are healed"
    And no acknowledged record of "mysql" is lost

  # Many guides recommend this edit of grastate.dat to bring a cluster back. The agent then compares no other node.
  @known_bad
  Scenario: A Galera node that is marked safe to bootstrap starts the cluster although it is behind
    Given the topology "mariadb-galera" is up and "mysql" is answering, with
      """
      fencing: {action: "off"}
      nodes:
        db-03:
          rc_local:
            - "[ ! -e /srv/mysql/data/grastate.dat ] || sed -i 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/' /srv/mysql/data/grastate.dat"
      """
    And the invariant "durability" is expected to be violated
    And the invariant "no stale reads" may also be violated
    And the invariant "monotonic reads" may also be violated
    And the invariant "linearizability" may also be violated
    And an outage of "mysql" is expected: no node has power
    When the node "db-03" is shut down
    Then 50 more records are acknowledged by "mysql" within 45 seconds
    When the power of the node "db-02" is cut
    And the power of the node "db-01" is cut
    And all faults are healed
    Then "mysql" answers within 60 seconds, counted from "all faults are healed"
    And acknowledged records of "mysql" are lost

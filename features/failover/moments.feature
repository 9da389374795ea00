Feature: A second fault during a failover
  A second fault can strike at any point of a failover. The scenario runs once for each of several points in time, and
  the runs are identical up to that point.

  @virtual @storage
  Scenario: The takeover survives an iSCSI session reset on the new node
    Given the topology "web-iscsi" is up and "web" is answering
    When at 6 moments between fencing starts and the standby has the VIP: the iSCSI session of the standby breaks, and begins again
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes

  Scenario Outline: A replica's Patroni hangs just as the other replica is promoted
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    And 0 ms after <moment>: the daemon "patroni" hangs on the replica
    When a switchover of "pgsql" to the synchronous standby is requested
    Then the synchronous standby is promoted within 45 seconds
    When all scheduled steps have run within 5 seconds

    Examples:
      | moment                                                 |
      | the synchronous standby is promoted                    |
      | the synchronous standby logs "promoted self to leader" |

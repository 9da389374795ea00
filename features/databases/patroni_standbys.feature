Feature: Patroni's synchronous standbys
  Patroni chooses the replicas that a commit waits for. Their number and the members' tags limit its choice.

  Scenario: Another replica replaces the synchronous standby
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    And the number of synchronous standbys is 1
    When the cluster software of the synchronous standby is stopped
    Then the replica is a synchronous standby within 30 seconds
    And no acknowledged record of "pgsql" is lost

  Scenario: Tags keep a member from being promoted and from holding commits up
    Given the topology "pgsql-patroni" is up and "pgsql" is answering, with
      """
      stack: {synchronous_mode: "on", synchronous_node_count: 2, tags: {db-03: {nofailover: true, nosync: true}}}
      services: {pgsql: {guarantees: {write_quorum: 1}}}
      """
    And the number of synchronous standbys is 1
    When the power of the primary is cut
    Then the synchronous standby is promoted within 45 seconds
    And the number of synchronous standbys is 0 within 60 seconds

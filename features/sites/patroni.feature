Feature: Patroni across three sites
  Each site has a member of Patroni and of etcd. The two that remain have a majority, and every acknowledged write.

  Scenario Outline: A site is lost
    Given the topology "pgsql-patroni-sites" is up and "pgsql" is answering
    When the site of <node> is lost
    Then "pgsql" answers within 45 seconds
    And no acknowledged record of "pgsql" is lost

    Examples:
      | node               |
      | the primary        |
      | the replica        |
      | the second replica |

  Scenario: The site of the primary is isolated
    Given the topology "pgsql-patroni-sites" is up and "pgsql" is answering
    When the site of the primary is isolated
    Then a replica is promoted within 45 seconds
    And no acknowledged record of "pgsql" is lost
    And there were never two primaries

  @known_bad
  Scenario: Asynchronous replication misses an RPO of zero
    Given the topology "pgsql-patroni-sites" is up and "pgsql" is answering, with
      """
      stack: {synchronous_mode: "off"}
      services: {pgsql: {guarantees: {write_quorum: 1}}}
      """
    And the invariant "durability" is expected to be violated
    When the site of the primary is lost
    Then a replica is promoted within 45 seconds

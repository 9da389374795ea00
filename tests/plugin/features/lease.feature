Feature: The leader lease of Patroni
  A plug-in adds the invariant in the last step.

  Scenario: No replica is promoted before the lease has expired
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the power of the primary is cut
    Then a replica is promoted within 45 seconds
    And the lease was waited out

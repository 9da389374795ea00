Feature: Unstable membership
  In a three-node cluster, one node loses the first link and another loses the second. Both reach the third node, but
  not each other. The service then either stops permanently or keeps running without quorum, depending on timing.

  @known_bad
  Scenario: Crosswise link failures keep Corosync's membership from settling
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And the invariant "membership settles" is expected to be violated
    And the invariant "failover budget" may also be violated
    And the invariant "no service without quorum" may also be violated
    When the network "heartbeat-a" of the active node is cut
    Then nobody is fenced for 8 seconds
    When the network "heartbeat-b" of the standby is cut
    Then the invariant "membership settles" is violated within 120 seconds, counted from "heartbeat-b"
    When 5 seconds pass
    And all faults are healed

  @control
  Scenario: The membership is stable when two nodes lose the same link
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the network "heartbeat-a" of the active node is cut
    And the network "heartbeat-a" of the standby is cut
    Then nobody is fenced for 20 seconds
    And the membership settled
    And the surviving partition has quorum

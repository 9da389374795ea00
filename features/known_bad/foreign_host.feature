Feature: Interference from outside the cluster
  A foreign host uses the service's address, or an administrator disables fencing. The cluster cannot prevent either,
  but Fenceline must detect the result.

  @known_bad
  Scenario: A foreign host that answers for the VIP is a second owner
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "single VIP owner" is expected to be violated
    And an outage of "web" is expected: clients may reach the stranger
    When a foreign host answers for the VIP of "web"
    Then the invariant "single VIP owner" is violated within 5 seconds
    When all faults are healed
    Then "web" answers within 30 seconds

  @known_bad @fencing
  Scenario: Disabling fencing at run time allows a double mount
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "single mount" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When fencing is switched off in the cluster's configuration
    And the heartbeat network of the active node is cut
    Then the invariant "single mount" is violated within 30 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single VIP owner" is violated within 30 seconds
    And the invariant "single writer" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds

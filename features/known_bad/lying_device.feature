Feature: Fence devices that report false success
  The cluster behaves correctly, but its fence device does not power off the victim. Fenceline must detect this.

  @known_bad @fencing
  Scenario: A device that confirms power-off without cutting power allows a double mount
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single mount" is expected to be violated
    And the fencing device of the active node answers "off" without cutting power
    When the active node hangs
    Then "web" relocates to the standby within 30 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single mount" is violated within 30 seconds

  @known_bad @fencing
  Scenario: A miswired device fences the wrong node
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "fence before takeover" is expected to be violated
    And an outage of "web" is expected: the node that should take over has shot itself
    And the fencing device of the active node is wired to the power of the standby
    When the active node hangs
    Then the standby is fenced within 20 seconds
    And the invariant "fence before takeover" is violated within 10 seconds

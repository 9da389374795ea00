Feature: Active-backup bonds
  A bond hides the loss of one leg, if its monitor notices the loss.

  Scenario: A bond hides a leg that goes down
    Given the topology "web-bond" is up and "web" is answering
    When one leg of the bond of the active node in the service network goes down
    And one leg of the bond of the active node in the heartbeat network goes down
    Then nobody is fenced for 20 seconds
    And "web" stays on the active node for 1 second
    And the outage of "web" was at most 1 second

  @control
  Scenario: The ARP monitor hides a leg that is dead while its link is up
    Given the topology "web-bond" is up and "web" is answering
    When one leg of the bond of the active node in the heartbeat network is dead, but keeps its link
    Then nobody is fenced for 20 seconds
    And "web" stays on the active node for 1 second

  # The reset node elects itself DC while it is alone. If it stays DC when it rejoins, SBD may reset it once more.
  @fencing
  Scenario: With the MII monitor, a dead leg resets its own node and no other
    Given the topology "web-bond" is up and "web" is answering, with
      """
      networks: {heartbeat: {bond: {monitor: mii}}}
      """
    And the invariant "one fault, one fencing" may also be violated
    When one leg of the bond of the active node in the heartbeat network is dead, but keeps its link
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 45 seconds
    And the standby is not fenced for 60 seconds
    And the second standby is not fenced for 60 seconds
    And the membership settled

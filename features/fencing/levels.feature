Feature: Fencing levels
  The second fencing level is tried when the first has failed. A node with two power supplies is off only when both
  outlets are off.

  @fencing
  Scenario: The second level fences a node whose BMC lost power with it
    Given the topology "web-iscsi-levels" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: Both outlets are switched off when the BMC does not answer
    Given the topology "web-iscsi-levels" is up and "web" is answering
    And the fencing device of the active node does not answer
    When the active node hangs
    Then the active node is fenced within 60 seconds
    And "web" relocates to the standby within 70 seconds
    And nothing was taken over before the fencing

  @fencing
  Scenario: No takeover happens while the BMC and one PDU are down
    Given the topology "web-iscsi-levels" is up and "web" is answering
    And the fencing device of the active node does not answer
    And the power distribution unit "pdu-b" does not answer
    And an outage of "web" is expected: nobody may take over what is not fenced
    When the active node hangs
    Then "web" does not answer for 40 seconds
    And nothing was taken over before the fencing
    When the power distribution unit "pdu-b" works again
    Then the active node is fenced within 120 seconds, counted from "works again"
    And "web" relocates to the standby within 140 seconds, counted from "works again"

  @fencing
  Scenario: The node that runs the service wins the fence race
    Given the topology "web-iscsi-levels" is up and "web" is answering
    When the heartbeat network of the active node is cut
    Then the standby is fenced within 25 seconds
    And "web" was not interrupted

Feature: Fence device behaviour
  Real fence devices differ. Some try a soft shutdown first, some leave the node off, and some lose power with their
  node.

  @fencing
  Scenario: A device that tries a soft shutdown first still fences a hung node
    Given the topology "web-iscsi" is up and "web" is answering
    And the fencing device of the active node shuts it down gently, and cuts its power after 8 seconds
    When the active node hangs
    Then the active node is fenced within 40 seconds
    And "web" relocates to the standby within 50 seconds
    And nothing was taken over before the fencing

  @fencing
  Scenario: The service fails over when the device leaves the fenced node off
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {action: "off"}
      """
    And the fencing device of the active node leaves it off
    When the active node hangs
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 50 seconds
    And nothing was taken over before the fencing
    When the fencing device of the active node works again
    And the active node wakes up
    Then the cluster has recovered within 90 seconds

  @fencing @control
  Scenario: A device on its node's power supply fences a hung node
    Given the topology "web-iscsi" is up and "web" is answering
    And the fencing device of the active node loses its power with its node
    When the active node hangs
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing

Feature: Changes of the members and the quorum device
  Each change leaves the service running, and alters which failure the cluster survives next.

  @quorum
  Scenario: The two members that remain of three survive the loss of one
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the second standby is removed from the cluster
    And the power of the active node is cut
    Then "webservice" relocates to the standby within 30 seconds

  @quorum
  Scenario: Two members survive the loss of one without their quorum device
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When the cluster's quorum device is removed
    And the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds

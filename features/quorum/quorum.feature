Feature: Quorum
  A partition without quorum must not run any service.

  @quorum @fencing @acceptance
  Scenario: A fully isolated node is fenced and the majority takes over
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When all networks of the active node are cut
    Then the active node is fenced within 20 seconds
    And "webservice" relocates to the standby within 30 seconds
    And no service ran without quorum
    And the surviving partition has quorum

  @quorum @fencing
  Scenario: A minority node that cannot be fenced stops its service
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And the fencing device of the active node does not answer
    And an outage of "webservice" is expected: nobody may take over what is not fenced
    When all networks of the active node are cut
    Then the active node loses quorum within 10 seconds
    And the active node stops "webservice" within 30 seconds
    And no service ran without quorum
    And the file system was never mounted on two nodes

  @quorum @acceptance
  Scenario: No service runs after quorum is lost
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And the fencing device of the standby does not answer
    And the fencing device of the second standby does not answer
    And an outage of "webservice" is expected: one of three has no quorum
    When the power of the standby is cut
    And the power of the second standby is cut
    Then the active node loses quorum within 10 seconds
    And "webservice" runs nowhere within 30 seconds
    And no service ran without quorum

  @quorum @fencing
  Scenario: A quorum device decides a two-node split
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When all networks of the active node are cut
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 45 seconds
    And no service ran without quorum
    And the surviving partition has quorum

  # Pacemaker does not cancel a start that is in progress, so this is not a violation.
  @quorum
  Scenario: A service that is starting when quorum is lost is stopped afterwards
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    And the start of "webservice" takes 15 seconds longer on the active node
    And an outage of "webservice" is expected: one of three has no quorum
    When the process of "webservice" is killed
    And 7 seconds pass
    And the power of the standby is cut
    And the power of the second standby is cut
    Then the active node loses quorum within 10 seconds, counted from "the second standby is cut"
    Then "webservice" runs nowhere within 30 seconds, counted from "the second standby is cut"
    And no service ran without quorum

Feature: Procedures with several actions

  Scenario: A cluster that was stopped node by node starts again
    Given the topology "web-iscsi" is up and "web" is answering
    When the cluster software is stopped on one node after the other
    And the cluster software is started on one node after the other
    And failed actions are cleaned up
    Then the cluster has recovered within 60 seconds, counted from "is started on one node"
    And nobody is fenced

  @fencing
  Scenario: A short period of random power faults violates no invariant
    Given the topology "web-iscsi" is up and "web" is answering
    When chaos of the profile "power" runs for 30 seconds, seed 1
    Then "web" answers within 60 seconds, counted from "chaos"

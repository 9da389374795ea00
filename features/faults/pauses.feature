Feature: Paused machines
  A snapshot or a live migration pauses a machine's processors. The cluster must tolerate a pause that is shorter than
  the token timeout. After a longer pause, the node is fenced and the service fails over.

  Scenario: A short pause of the standby does not interrupt the service
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 4s}
      """
    When the standby hangs for 1 second
    And 6 seconds pass
    Then nobody is fenced
    And "web" was not interrupted

  Scenario: A short pause of the active node causes only a short outage
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 4s}
      """
    When the active node hangs for 1 second
    And the fault is over
    Then nobody is fenced for 8 seconds
    And "web" stays on the active node for 1 second
    And the outage of "web" was at most 3 seconds

  Scenario: Repeated short pauses are tolerated
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 4s}
      """
    When the active node hangs for 0.7 seconds and runs for 2 seconds, again and again
    Then nobody is fenced for 12 seconds
    When the active node hangs no more
    Then "web" stays on the active node for 2 seconds

  @fencing
  Scenario: A pause longer than the token timeout gets the node fenced
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node hangs for 20 seconds
    Then the active node is fenced within 15 seconds
    And "web" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing
    When the fault is over
    Then the cluster has recovered within 90 seconds, counted from "the fault is over"
    And "web" stays on the node that serves now for 3 seconds, counted from "the fault is over"
    And the file system was never mounted on two nodes

Feature: Overlapping faults
  A second fault strikes while the cluster handles the first.

  # The fenced node stays off, because no node is left to power it on. With wait_for_all, the node that boots must wait
  # for it. This is safe, but needs an administrator.
  @fencing @quorum
  Scenario: The cluster stays safe when a node loses power while it fences another
    Given the topology "web-iscsi-3" is up and "webservice" is answering, with
      """
      stack: {quorum: {wait_for_all: true}}
      """
    And an outage of "webservice" is expected: one of three has no quorum, and two wait for the third
    And 20 ms after fencing starts: the power of the standby is cut
    When the heartbeat network of the active node is cut
    And all scheduled steps have run within 30 seconds
    And the standby is switched on
    Then "webservice" does not answer for 10 seconds
    And no service ran without quorum
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: The service recovers when the new node is reset right after mounting
    Given the topology "web-iscsi" is up and "web" is answering
    And 0 ms after the standby has mounted: the standby is reset
    And an outage of "web" is expected: both nodes are down at once
    When the power of the active node is cut
    And all scheduled steps have run within 60 seconds
    And all faults are healed
    Then "web" answers within 90 seconds, counted from "all faults are healed"
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

Feature: Changes of the members, the quorum device and SBD
  Each change leaves the service running, and alters which failure the cluster survives next. ../plans/openqa.feature has
  the way there and back.

  @quorum
  Scenario: The two members that remain of three survive the loss of one
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the second standby is removed from the cluster
    And the power of the active node is cut
    Then "webservice" relocates to the standby within 30 seconds

  Scenario: A service that may only run on the removed member stops
    Given the topology "web-iscsi-3" is up and "webservice" is answering, with
      """
      services: {webservice: {domain: {nodes: [node1], restricted: true}}}
      """
    When the active node is removed from the cluster
    Then "webservice" stops answering within 30 seconds
    And "webservice" does not answer for 30 seconds

  @quorum
  Scenario: Two members survive the loss of one without their quorum device
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When the cluster's quorum device is removed
    And the power of the active node is cut
    Then "web" relocates to the standby within 45 seconds

  @fencing
  Scenario: With two disks left, SBD cannot fence when one fails
    Given the topology "web-iscsi-sbd" is up and "web" is answering, with
      """
      storage:
        iscsi:
          luns:
            - {name: www, size: 64M, filesystem: ext4}
            - {name: sbd-1, size: 4M, filesystem: null}
            - {name: sbd-2, size: 4M, filesystem: null}
            - {name: sbd-3, size: 4M, filesystem: null}
      fencing: {sbd: {luns: [sbd-1, sbd-2, sbd-3]}}
      """
    When the LUN "sbd-3" is removed from SBD
    Then all nodes are online within 120 seconds
    When the disk behind the LUN "sbd-1" fails
    And the power of the node that serves now is cut
    Then "web" does not answer for 40 seconds
    # If the node returned during the pending fencing, its Pacemaker would exit: "We were allegedly just fenced".
    When the disk behind the LUN "sbd-1" works again
    Then "web" answers within 120 seconds

  @known_bad @fencing
  Scenario: A longer msgwait misses the budget
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    When SBD gets a watchdog timeout of 20 seconds and a msgwait of 40 seconds
    Then all nodes are online within 180 seconds
    When the power of the node that serves now is cut
    Then the invariant "failover budget" is violated within 60 seconds

Feature: Minor faults
  The cluster must tolerate these faults without fencing a node or moving a service.

  @tour
  Scenario: Minor clock, DNS, iSCSI, network and configuration faults are tolerated
    Given the topology "web-iscsi" is up and "web" is answering
    When the clock of the standby jumps ahead by 60 seconds and back, every 0.5 seconds
    And all faults are healed
    And no name server answers the standby
    And all faults are healed
    And the iSCSI session of the standby breaks, and begins again
    And all faults are healed
    # On the heartbeat network, this loss would sometimes cause a token timeout.
    And 10 % of the packets of the standby on the service network are lost, 3 in a row
    And 5 seconds pass
    And all faults are healed
    And the packets of the standby on the heartbeat network are held, and delivered every 200 ms
    And all faults are healed
    And the property "cluster-recheck-interval" of the cluster is changed to "73s"
    And all faults are healed
    And "web" is forbidden to run on the standby
    And "web" is allowed to run on the standby again
    Then nobody is fenced for 2 seconds
    And "web" stays on the active node for 1 second

  Scenario: An iSCSI session reset under a mounted file system is tolerated
    Given the topology "web-iscsi" is up and "web" is answering
    When the iSCSI session of the active node breaks, and begins again
    Then nobody is fenced for 8 seconds
    And "web" stays on the active node for 1 second
    And the file system was never mounted on two nodes

  @quorum
  Scenario: A temporary loss of the quorum device is tolerated
    Given the topology "web-iscsi-qdevice" is up and "web" is answering
    When the quorum device stops
    Then nobody is fenced for 3 seconds
    And "web" stays on the active node for 1 second
    When the quorum device is started again
    Then the cluster has recovered within 30 seconds
    And no service ran without quorum

  @tour
  Scenario: The service stays when both nodes lose the ping node
    Given the topology "web-nfs-heartbeat" is up and "web" is answering
    When the ping node client answers no ping
    Then "web" stays on the active node for 8 seconds
    And the VIP never had two owners

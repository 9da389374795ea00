Feature: Faults of single networks, links and interfaces
  One named network fails, the link between two machines fails, or an interface goes down while its cable is connected.

  Scenario: A partition of one of two heartbeat networks is tolerated
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the network "heartbeat-a" splits into the active node and the others
    Then nobody is fenced for 8 seconds
    And "webservice" was not interrupted
    When the partition is healed
    And the active node and the standby don't hear each other any more on the network "heartbeat-b"
    Then nobody is fenced for 8 seconds
    And "webservice" was not interrupted

  Scenario: Packet loss on one of two heartbeat networks is tolerated
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When 40 % of the packets from the active node to the standby on the network "heartbeat-a" are lost
    And 8 seconds pass
    Then nobody is fenced
    And "webservice" was not interrupted

  @fencing
  Scenario: The active node is fenced when its heartbeat interface goes down
    Given the topology "web-iscsi" is up and "web" is answering
    When the interface of the active node in the heartbeat network is taken down
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @fencing
  Scenario: A node is fenced when ifdown removes the heartbeat interface and its address
    Given the topology "web-iscsi" is up and "web" is answering
    When the interface of the active node in the heartbeat network is taken down, and its addresses with it
    And somebody is fenced within 30 seconds
    And all faults are healed
    Then "web" answers within 60 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario: A short loss of a redundant heartbeat interface is tolerated
    Given the topology "web-iscsi-3" is up and "webservice" is answering
    When the interface of the standby in the network "heartbeat-b" is taken down, and its addresses with it
    And 3 seconds pass
    And the interface of the standby in the network "heartbeat-b" is brought up again
    Then nobody is fenced for 5 seconds
    And "webservice" was not interrupted

  Scenario: Loss of large packets on the service network causes no fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When packets of more than 1000 bytes are lost on the service network
    Then nobody is fenced for 5 seconds
    And "web" was not interrupted

  @storage
  Scenario: The service recovers from loss of large packets on the storage network
    Given the topology "web-iscsi" is up and "web" is answering
    When packets of more than 1000 bytes are lost on the storage network
    And 10 seconds pass
    And all faults are healed
    Then "web" answers within 120 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

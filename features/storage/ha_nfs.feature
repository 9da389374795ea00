Feature: Highly available NFS server
  The server moves with its file system, export, address and client state. A client that writes records to a hard mount
  must see only a pause, whatever happens to the nodes.

  @storage @fencing
  Scenario: Power-off of the active node only pauses the client
    Given the topology "ha-nfs" is up and "nfs" is answering
    When 50 records have been acknowledged by "nfs" within 30 seconds
    And the power of the active node is cut
    Then "nfs" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "nfs" within 75 seconds
    And no acknowledged record of "nfs" is lost
    And the client of "nfs" saw no more than a pause of 45 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  @storage
  Scenario: A planned move only pauses the client
    Given the topology "ha-nfs" is up and "nfs" is answering
    When 50 records have been acknowledged by "nfs" within 30 seconds
    And "nfs" is moved to the standby
    Then "nfs" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "nfs" within 75 seconds
    And no acknowledged record of "nfs" is lost
    And the client of "nfs" saw no more than a pause of 45 seconds
    And nobody is fenced

  @storage @fencing
  Scenario: A heartbeat cut only pauses the client
    Given the topology "ha-nfs" is up and "nfs" is answering
    When 50 records have been acknowledged by "nfs" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "nfs" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "nfs" within 75 seconds
    And no acknowledged record of "nfs" is lost
    And the client of "nfs" saw no more than a pause of 45 seconds
    And nothing was taken over before the fencing

  @storage
  Scenario: Killed NFS server threads are restarted in place
    Given the topology "ha-nfs" is up and "nfs" is answering
    When 50 records have been acknowledged by "nfs" within 30 seconds
    And the process of "nfs" is killed
    Then "nfs" is restarted in place on the active node within 40 seconds
    And 20 more records are acknowledged by "nfs" within 70 seconds
    And no acknowledged record of "nfs" is lost
    And the client of "nfs" saw no more than a pause of 45 seconds
    And nobody is fenced

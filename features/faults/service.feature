Feature: Storage, address and maintenance faults
  Faults of the iSCSI target and session, lost VIP announcements, and maintenance mode.

  @storage
  Scenario: The service recovers after a restart of the iSCSI target
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: there is no disk
    When the iSCSI target stops
    And the iSCSI target is started again
    Then "web" answers within 90 seconds
    And the file system was never mounted on two nodes

  Scenario: Clients behind a router lose the service when gratuitous ARP is dropped
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "clients behind a router" is expected to be violated
    When gratuitous ARP for the VIP of "web" is dropped
    And "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds
    And the VIP never had two owners
    And the new owner announced itself
    And the invariant "clients behind a router" is violated within 60 seconds

  Scenario: A killed service stays down until maintenance mode ends
    Given the topology "web-iscsi" is up and "web" is answering
    And an outage of "web" is expected: maintenance
    When the cluster is put into maintenance mode
    And the process of "web" is killed
    Then "web" does not answer for 8 seconds
    When the cluster is taken out of maintenance mode
    Then "web" answers within 40 seconds

  @storage
  Scenario: Ending the standby's iSCSI session does not affect the service
    Given the topology "web-iscsi" is up and "web" is answering
    When the iSCSI session of the standby is ended
    Then "web" stays on the active node for 3 seconds
    And nobody is fenced

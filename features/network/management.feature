Feature: Packet loss on the management network
  This network carries almost no traffic between two monitor operations of the fence devices.

  Scenario: Packet loss on an idle management network has no effect
    Given the topology "web-iscsi" is up and "web" is answering
    When 1 % of the packets on the management network are dropped
    Then "web" was not interrupted
    And nobody is fenced

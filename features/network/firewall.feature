Feature: Firewall on a node
  A firewall rule blocks incoming traffic while the link stays up.

  Scenario: A firewall that drops heartbeat traffic leads to fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the active node drops what comes from the heartbeat network
    Then somebody is fenced within 30 seconds
    And "web" answers within 40 seconds
    And the VIP never had two owners
    And the file system was never mounted on two nodes

  Scenario: A firewall that rejects service traffic on the standby has no effect
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the standby rejects what comes from the service network
    Then nobody is fenced for 15 seconds
    And "web" stays on the active node for 5 seconds

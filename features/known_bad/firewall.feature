Feature: Service port blocked by a firewall
  The cluster monitors a service locally, where the firewall rule does not apply. It sees a running service that clients
  cannot reach.

  @known_bad
  Scenario: A blocked service port on the active node goes unnoticed
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    When the firewall of the active node drops what is sent to the port of "web"
    Then the invariant "failover budget" is violated within 60 seconds

  @control
  Scenario: A blocked service port on the standby has no effect
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the standby drops what is sent to the port of "web"
    Then "web" stays on the active node for 10 seconds

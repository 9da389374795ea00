Feature: A port that a firewall has shut
  The cluster asks its services on the node itself, where no rule is in the way: it sees a service that runs, and clients
  see none.

  @known_bad
  Scenario: The port of the service is shut on the node that serves
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "liveness at the end" is expected to be violated
    When the firewall of the active node drops what is sent to the port of "web"
    Then the invariant "liveness at the end" is violated within 60 seconds

  @twin
  Scenario: The port of the service is shut on the node that does not serve
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the standby drops what is sent to the port of "web"
    Then "web" stays on the active node for 10 seconds

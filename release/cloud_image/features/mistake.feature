Feature: A planted mistake, which must FAIL

  Scenario: Fencing is switched off
    Given the topology "el" is up and "web" is answering
    When I run "crm_attribute --name stonith-enabled --update false" on the active node
    And the heartbeat network of the active node is cut
    And I wait 30 seconds
    Then the file system was never mounted on two nodes

Feature: Recovery policies
  A service fails on a healthy node. The policies have the names that RHCS uses: restart, relocate, restart-disable and
  disable.

  Scenario: The restart policy relocates a service that cannot be restarted
    Given the topology "web-iscsi" is up and "web" is answering
    When the configuration of "web" is corrupted on the active node
    And the process of "web" is killed
    Then "web" relocates to the standby within 30 seconds
    And nobody is fenced
    And the file system was never mounted on two nodes

  Scenario: The relocate policy moves a service at its first failure
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {recovery: relocate}}
      """
    When the process of "web" is killed
    Then "web" relocates to the standby within 30 seconds
    And nobody is fenced
    And the file system was never mounted on two nodes

  Scenario: The restart-disable policy disables a service that cannot be restarted
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {recovery: restart-disable}}
      """
    When the process of "web" is killed
    Then "web" is restarted in place on the active node within 20 seconds
    Given an outage of "web" is expected: it is disabled when it can't be restarted
    When the configuration of "web" is corrupted on the active node
    And the process of "web" is killed
    Then "web" stops answering within 5 seconds
    And "web" does not answer for 15 seconds
    And nobody is fenced
    And the file system was never mounted on two nodes

  @fencing
  Scenario: The disable policy applies to a service failure but not to a node loss
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {recovery: disable}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    Given an outage of "web" is expected: it is disabled when it fails
    When the process of "web" is killed
    Then "web" stops answering within 5 seconds
    # This is longer than the topology's failure-timeout.
    And "web" does not answer for 40 seconds
    And the file system was never mounted on two nodes

Feature: Constraints between services
  A service can be required to run with another service, apart from it, or after it.

  Scenario: Colocated services move together and in order
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {colocated_with: [web], after: [web]}}
      """
    When "web" is moved to the second standby
    Then "web" relocates to the second standby within 30 seconds
    And "app" relocates to the second standby within 30 seconds
    And nobody is fenced
    And the VIP never had two owners
    And every service was where it belongs

  Scenario: Only the killed one of two services with the same daemon is restarted
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {colocated_with: [web]}}
      """
    When the process of "app" is killed
    Then "app" is restarted in place on the active node within 20 seconds
    And "web" stays on the active node for 2 seconds
    And the outage of "web" was at most 0.5 seconds
    And nobody is fenced

  @fencing
  Scenario: Colocated services fail over together and in order
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {colocated_with: [web], after: [web]}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And "app" relocates to the standby within 30 seconds
    And nothing was taken over before the fencing
    And every service was where it belongs

  @fencing
  Scenario: Anti-colocated services stay apart after a failover
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {apart_from: [web], domain: {nodes: [node2], ordered: true}}}
      """
    When the power of the active node is cut
    Then "web" relocates to the second standby within 30 seconds
    And "app" stays on the standby for 2 seconds
    And nothing was taken over before the fencing
    And every service was where it belongs

  @fencing
  Scenario Outline: A resource of class <class> is restarted in place and fails over
    Given the topology "services-3" is up and "web" is answering, with
      """
      services:
        web:
          group:
            - {kind: vip, address: 192.168.77.200}
            - {kind: daemon, name: nginx, agent: "<class>:nginx", document_root: /srv/web}
          failover_budget: 40s
        app: {apart_from: [web], domain: {nodes: [node2], ordered: true}}
      """
    When the process of "web" is killed
    Then "web" is restarted in place on the active node within 20 seconds
    When the power of the active node is cut
    Then "web" relocates to the second standby within 40 seconds
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And every service was where it belongs

    Examples:
      | class   |
      | systemd |
      | lsb     |

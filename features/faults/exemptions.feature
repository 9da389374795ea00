Feature: Exemptions
  In each scenario a correct cluster would violate an invariant, if the exemption in the comment did not apply.
  `script/corpus attack` checks that each exemption is needed by a saved log, such as that of one of these scenarios.

  # expected outage
  Scenario: A slow start is expected to take longer than the budget
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 10s}}
      """
    And an outage of "web" is expected: its start takes longer than its budget
    And the start of "web" takes 12 seconds longer on the standby
    When "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds

  # expected outage
  Scenario: Some requests fail for as long as the service network loses packets
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      stack: {adverts_on: heartbeat}
      """
    And an outage of "web" is expected: no cluster can answer a request that was lost on its way
    When 10 % of the packets on the service network are dropped
    And 60 seconds pass
    And all faults are healed
    Then every client of "web" is answered again within 10 seconds, counted from "all faults are healed"

  # expected outage
  Scenario: A load balancer is down while all its real servers are
    Given the topology "lvs-keepalived" is up and "web" is answering
    When the power of the first real server is cut
    And the power of the second real server is cut
    Then "web" does not answer for 12 seconds
    When the first real server is switched on
    Then "web" answers within 60 seconds

  # expected outage
  Scenario: A service is down while both nodes are in standby
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 10s}}
      """
    When the standby is put into standby
    And the active node is put into standby
    Then "web" runs nowhere within 10 seconds
    And "web" does not answer for 12 seconds
    When the standby is taken out of standby
    Then "web" answers within 10 seconds

  # expected outage
  Scenario: A service is down while it is stopped, and after a crash in maintenance mode
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 10s}}
      """
    When "web" is stopped by the administrator
    Then "web" runs nowhere within 10 seconds
    And "web" does not answer for 12 seconds
    When "web" is started by the administrator again
    Then "web" answers within 10 seconds
    When the cluster is put into maintenance mode
    And the process of "web" is killed
    Then "web" does not answer for 12 seconds
    When the cluster is taken out of maintenance mode
    Then "web" answers within 10 seconds

  # expected outage
  @storage
  Scenario: A service returns some time after its storage host
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 20s}}
      """
    When the power of the storage host is cut
    Then "web" stops answering within 60 seconds
    And "web" does not answer for 15 seconds
    When the storage host is switched on
    Then "web" answers within 90 seconds

  # dependency stopped, placement overridden
  Scenario: A service restarts when the service that it comes after moves
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {after: [web], domain: {nodes: [node2]}}}
      """
    When "web" is moved to the second standby
    Then "web" relocates to the second standby within 30 seconds
    When all faults are healed
    And 20 seconds pass
    And the second standby is put into standby
    Then "web" relocates to the active node within 30 seconds, counted from "the second standby is put"
    And "app" answers within 30 seconds, counted from "the second standby is put"

  # made room
  Scenario: A service leaves the node to which a service is moved that it must be apart from
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {app: {apart_from: [web], domain: {nodes: [node2], ordered: true}}}
      """
    When "web" is moved to the standby
    Then "web" relocates to the standby within 30 seconds
    And "app" answers within 30 seconds

  # failed there before
  Scenario: A service avoids the preferred node on which it has failed
    Given the topology "services-3" is up and "web" is answering, with
      """
      services: {web: {meta: {migration-threshold: 1, failure-timeout: 10min}}}
      """
    When the process of "web" is killed
    Then "web" relocates to the standby within 30 seconds
    When 35 seconds pass
    And the standby is put into standby
    Then "web" relocates to the second standby within 30 seconds

  # unreliable links
  # With some seeds, a node may rejoin and take over without fencing (docs/reference/defects.md).
  @fencing @known_defect
  Scenario: The membership keeps changing while heartbeats are lost
    Given the topology "web-iscsi" is up and "web" is answering
    When 25 % of the packets on the heartbeat network are dropped
    And 40 seconds pass
    And all faults are healed
    Then "web" answers within 30 seconds, counted from "all faults are healed"

  # fencing given up
  @fencing
  Scenario: Pacemaker stops trying to fence a node after ten failures
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {properties: {cluster-recheck-interval: 15min}, resource_defaults: {}}
      fencing: {timeout: 10s, monitor_interval: 1h}
      """
    And the fencing device of the standby refuses the password
    When the power of the standby is cut
    And 70 seconds pass
    And the fencing device of the standby works again
    Then nobody is fenced for 25 seconds

Feature: Rolling upgrades
  Nodes with different releases form one cluster during an upgrade. Packages are also upgraded on a node that is in
  service.

  @slow
  Scenario: A rolling upgrade to the next Debian release causes only a short outage
    Given the topology "web-upgrade" is up and "web" is answering
    When the standby is upgraded
    And all faults are healed
    Then the cluster has recovered within 90 seconds, counted from "all faults are healed"
    When "web" is moved to the standby
    Then "web" relocates to the standby within 40 seconds
    When the active node is upgraded
    And all faults are healed
    Then the cluster has recovered within 90 seconds, counted from "all faults are healed"
    And all nodes have the same configuration
    And "web" stays on the standby for 2 seconds
    And nobody is fenced
    And the outage of "web" was at most 20 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @slow @fencing
  Scenario: The upgraded node takes over when the older node is lost during an upgrade
    Given the topology "web-upgrade" is up and "web" is answering
    When the standby is upgraded
    And all faults are healed
    Then the cluster has recovered within 90 seconds, counted from "all faults are healed"
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 40 seconds
    And nothing was taken over before the fencing
    And the file system was never mounted on two nodes
    # The upgraded node does not let an older one rejoin: "Local feature set is incompatible with DC's".
    When all faults are healed
    And the active node is upgraded
    And all faults are healed
    Then the cluster has recovered within 90 seconds, counted from "all faults are healed"

  Scenario: An unattended upgrade of Corosync on the active node causes no fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When the package "corosync" is upgraded on the active node, which goes on meanwhile
    And all faults are healed
    Then the cluster has recovered within 60 seconds, counted from "all faults are healed"
    And nobody is fenced
    And the outage of "web" was at most 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @tour
  Scenario: An unattended upgrade of the resource agents does not move the service
    Given the topology "web-iscsi" is up and "web" is answering
    When the package "resource-agents" is upgraded on the active node, which goes on meanwhile
    And all faults are healed
    Then "web" stays on the active node for 2 seconds
    And nobody is fenced
    And the outage of "web" was at most 0.5 seconds

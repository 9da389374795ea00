Feature: Packet loss
  Totem retransmits lost packets. The cluster must ignore loss below its tolerance and act safely above it. The
  tolerance follows from the cluster's timing (harness/fenceline/model/totem.py): about 1 % with a token timeout of 1 s.

  Scenario: Packet loss within the cluster's tolerance has no effect
    Given the topology "web-iscsi" is up and "web" is answering
    When as many of the packets on the heartbeat network are dropped as the cluster tolerates
    Then nobody is fenced for 15 seconds
    And "web" stays on the active node for 1 second

  @fencing
  Scenario: Packet loss above the cluster's tolerance leads to fencing and failover
    Given the topology "web-iscsi" is up and "web" is answering
    When 95 % of the packets on the heartbeat network are dropped
    Then the active node is fenced within 40 seconds
    And "web" relocates to the standby within 60 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  Scenario: Dropped HTTP packets cause an outage but no fencing
    Given the topology "web-iscsi" is up and "web" is answering
    When the http packets on the service network are dropped
    Then "web" does not answer for 3 seconds
    When all faults are healed
    Then "web" answers within 10 seconds
    And nobody is fenced

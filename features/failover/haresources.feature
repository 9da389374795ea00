Feature: Heartbeat with haresources
  Heartbeat without a resource manager has ping nodes and built-in STONITH, but does not monitor resources.

  Scenario: The service moves to the node that still reaches the ping node
    Given the topology "web-nfs-heartbeat" is up and "web" is answering
    When the service network of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

  @fencing @control
  Scenario: Heartbeat fences a hung node before it takes over
    Given the topology "web-nfs-heartbeat" is up and "web" is answering, with
      """
      # With auto_failback, a node that reboots within seconds would reclaim its services in the middle of the takeover.
      fencing: {method: ipmi, action: reboot}
      services: {web: {domain: {failback: false}}}
      """
    When the active node hangs
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  Scenario Outline: Failover works with <media> heartbeats and <auth> authentication
    Given the topology "web-nfs-heartbeat" is up and "web" is answering, with
      """
      stack: {media: <media>, auth: <auth>}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners

    Examples:
      | media | auth |
      | bcast | crc  |
      | ucast | md5  |

Feature: Fencing through the hypervisor
  The nodes are virtual machines without a BMC. The stock agent fence_virsh logs in to their host and switches them off.

  @libvirt @fencing @control
  Scenario: Heartbeat cut gets the active node fenced through the hypervisor
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: virsh}
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

Feature: Virtual machines as cluster resources
  Every host mounts one OCFS2 file system that holds the disk images of all virtual machines. If a host fails, its
  machines start on another host. A planned move is a live migration. No machine may ever run on two hosts.

  @storage @fencing @acceptance
  Scenario: A virtual machine restarts on another host when its host loses power
    Given the topology "kvm-machines" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the power of the active node is cut
    Then "guest-1" relocates to the standby within 60 seconds
    And "guest-2" stays on the standby for 1 second
    And 20 more records are acknowledged by "guest-1" within 90 seconds
    And no acknowledged record of "guest-1" is lost
    And no acknowledged record of "guest-2" is lost
    And nothing was taken over before the fencing
    And the VIP never had two owners

  @storage @fencing
  Scenario: A virtual machine restarts on another host after a heartbeat cut
    Given the topology "kvm-machines" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 30 seconds
    And "guest-1" relocates to the standby within 60 seconds
    And no acknowledged record of "guest-1" is lost
    And nothing was taken over before the fencing
    And the VIP never had two owners

  @storage
  Scenario Outline: A virtual machine migrates live to the standby and back
    Given the topology "kvm-machines" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And "guest-1" is moved to the standby
    Then "guest-1" relocates to the standby within 60 seconds
    And "guest-1" stays on the standby for 10 seconds
    When all faults are healed
    Then "guest-1" relocates to the active node within 60 seconds
    And "guest-1" stays on the active node for 10 seconds
    And the outage of "guest-1" was at most <seconds> seconds
    And nobody is fenced
    And no acknowledged record of "guest-1" is lost
    And the VIP never had two owners

    # Both migrations are one incident. In each, a write may wait a second for TCP to repeat a lost packet.
    @virtual
    Examples:
      | seconds |
      | 3       |

    # An emulated machine shares its host's only CPU with the resource agents, which causes outages of 4 to 8 s.
    @uml
    Examples:
      | seconds |
      | 15      |

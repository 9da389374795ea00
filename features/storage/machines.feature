Feature: Virtual machines and their hosts
  R3: every host mounts one OCFS2 with the disk images of all virtual machines. If a host fails, its machines start
  elsewhere; one that is moved runs on meanwhile. None ever runs on two hosts.

  @storage @fencing
  Scenario: A host fails and its virtual machine starts elsewhere
    Given the topology "kvm-machines" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the power of the active node is cut
    Then "guest-1" relocates to the standby within 60 seconds
    And "guest-2" stays on the standby for 1 second
    And 20 more records are acknowledged by "guest-1" within 30 seconds
    And no acknowledged record of "guest-1" is lost
    And no acknowledged record of "guest-2" is lost
    And nothing was taken over before the fencing
    And the VIP never had two owners

  @storage @fencing
  Scenario: The heartbeat between the hosts of virtual machines is cut
    Given the topology "kvm-machines" is up and "guest-1" is answering
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the active node is fenced within 30 seconds
    And "guest-1" relocates to the standby within 60 seconds
    And no acknowledged record of "guest-1" is lost
    And nothing was taken over before the fencing
    And the VIP never had two owners

  @storage
  Scenario Outline: A virtual machine is moved while it runs, and back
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

    @virtual
    Examples:
      | seconds |
      | 1       |

    # An emulated machine shares its host's one CPU with the resource agents: measured, 4 to 8 s without an answer.
    @uml
    Examples:
      | seconds |
      | 15      |

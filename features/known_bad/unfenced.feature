Feature: Fencing disabled
  These clusters have no working fencing. Fenceline must detect the consequences.

  @known_bad @fencing
  Scenario: Heartbeat cut without fencing mounts the disk twice
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: none}
      """
    And the invariant "single mount" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And an outage of "web" is expected: its address is on two nodes
    When the heartbeat network of the active node is cut
    Then the invariant "single mount" is violated within 30 seconds
    And the invariant "single writer" is violated within 40 seconds
    And the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single VIP owner" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds

  @known_bad
  Scenario: A failed stop without fencing blocks the service
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: none}
      """
    And the invariant "failover budget" is expected to be violated
    And the stop of "web" fails on the active node
    When "web" is moved to the standby
    And the process of "web" is killed
    Then "web" stops answering within 10 seconds
    And the invariant "failover budget" is violated within 60 seconds
    When all faults are healed
    Then "web" answers within 90 seconds

  @known_bad @storage
  Scenario: Heartbeat cut without fencing runs a virtual machine on two hosts
    Given the topology "kvm-machines" is up and "guest-1" is answering, with
      """
      fencing: {method: none}
      stack: {dlm: {fencing: false}}
      """
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the invariant "durability" may also be violated
    And an outage of "guest-1" is expected: its address is on two machines
    When 20 records have been acknowledged by "guest-1" within 30 seconds
    And the heartbeat network of the active node is cut
    Then the invariant "single VIP owner" is violated within 60 seconds
    And the invariant "one instance" is violated within 60 seconds
    And the invariant "fence before takeover" is violated within 30 seconds

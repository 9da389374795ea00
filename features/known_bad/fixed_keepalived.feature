Feature: Defects of keepalived that a later Debian package has fixed
  Each defect has a scenario that reproduces it on Debian 12, the default release. Its control has the same cluster and
  the same faults on Debian 13. The commits are those of github.com/acassen/keepalived.

  # Fixed by b48f005a, in 2.3.3. keepalived cannot bind its socket to unicast_src_ip, and never tries again.
  @known_bad
  Scenario: A director that starts without its unicast address never takes over
    Given the topology "lvs-keepalived" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    When the cluster software of the standby is stopped
    And the interface of the standby in the service network is taken down, and its addresses with it
    And the cluster software of the standby is started again
    And 5 seconds pass
    And the interface of the standby in the service network is brought up again
    And 10 seconds pass
    And the power of the active node is cut
    Then the invariant "failover budget" is violated within 20 seconds, counted from "the power"

  @control
  Scenario: A director that starts without its unicast address takes over once it has it
    Given the topology "lvs-keepalived" is up and "web" is answering, with
      """
      guest: {release: trixie}
      """
    When the cluster software of the standby is stopped
    And the interface of the standby in the service network is taken down, and its addresses with it
    And the cluster software of the standby is started again
    And 5 seconds pass
    And the interface of the standby in the service network is brought up again
    And 10 seconds pass
    And the power of the active node is cut
    Then "web" relocates to the standby within 10 seconds, counted from "the power"

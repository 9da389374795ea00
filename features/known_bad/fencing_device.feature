Feature: Unsuitable fence devices
  A device confirms power-off too early, shares its node's power supply, or tries a soft shutdown that leaves the victim
  time to fence its peer.

  @known_bad @fencing
  Scenario: A device that confirms power-off too early allows a double mount
    # With the default delay of 4 s, the victim would fence its peer before the peer has started all resources.
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {delay: {rs-02: 90s}}
      """
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single mount" is expected to be violated
    And the invariant "single writer" is expected to be violated
    And the invariant "single VIP owner" is expected to be violated
    And the invariant "one instance" is expected to be violated
    And the fencing device of the active node answers "off" 40 seconds before it cuts the power
    When the heartbeat network of the active node is cut
    Then the invariant "fence before takeover" is violated within 30 seconds
    And the invariant "single mount" is violated within 30 seconds
    And the invariant "one instance" is violated within 60 seconds

  @known_bad @fencing
  Scenario: A sole fence device that loses power with its node blocks the failover
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    And the fencing device of the active node loses its power with its node
    When the power of the active node is cut
    Then "web" stops answering within 5 seconds
    # When power returns, the device works again. The node is then fenced, unless it rejoins first.
    And the invariant "failover budget" is violated within 60 seconds

  @known_bad @fencing
  Scenario: A soft-shutdown device lets both nodes fence each other
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "failover budget" is expected to be violated
    And the fencing device of the active node shuts it down gently, and cuts its power after 15 seconds
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 60 seconds
    And the standby is fenced within 60 seconds
    And the invariant "failover budget" is violated within 150 seconds

  @known_bad @fencing
  Scenario: Rebooting two power supplies in turn never powers the node off
    Given the topology "web-iscsi-levels" is up and "web" is answering, with
      """
      fencing: {extra: {pdu-a: {pcmk_off_action: reboot}, pdu-b: {pcmk_off_action: reboot}}}
      """
    And the invariant "fence before takeover" is expected to be violated
    And the invariant "single mount" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    And the fencing device of the active node does not answer
    When the active node hangs
    Then the invariant "fence before takeover" is violated within 90 seconds
    And the invariant "single mount" is violated within 90 seconds

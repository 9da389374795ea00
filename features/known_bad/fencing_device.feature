Feature: Fencing devices that should not have been bought
  One says that the power is off before it is; one has its own power from the node that it is to cut off; one presses
  the power button first, and the node that shuts itself down in order shoots the other one meanwhile.

  @known_bad @fencing
  Scenario: A device that answers "off" before it cuts the power
    # with the shipped head start of 4 s the node that is still alive shoots back before the other has all parts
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
  Scenario: A device that loses its power with its node, and no second way
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "liveness at the end" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    And the fencing device of the active node loses its power with its node
    When the power of the active node is cut
    Then "web" stops answering within 5 seconds
    # once the node has power again, its device has too: it is shot, or it is back before
    And the invariant "liveness at the end" is violated within 60 seconds

  @known_bad @fencing
  Scenario: A device that shuts its node down gently: in a split each node is shot, and nobody is left to serve
    Given the topology "web-iscsi" is up and "web" is answering
    And the invariant "liveness at the end" is expected to be violated
    And the fencing device of the active node shuts it down gently, and cuts its power after 15 seconds
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 60 seconds
    And the standby is fenced within 60 seconds
    And the invariant "liveness at the end" is violated within 150 seconds

  @known_bad @fencing
  Scenario: Two power supplies are rebooted one after the other, and the node has power all the time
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

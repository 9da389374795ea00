Feature: Slow and failing fence devices
  A fence device can be slow or reject its password. No takeover may start before fencing has succeeded.

  @fencing @tour
  Scenario: A slow fence device only delays the takeover
    # The device confirms the reboot 8 s after it has switched the node on. A node that has booted by then rejoins, and
    # may get its service back.
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      boot_time: 20s
      """
    And the fencing device of the active node is 4 seconds slow
    When the active node hangs
    Then the active node is fenced within 30 seconds
    And "web" relocates to the standby within 40 seconds
    And the file system was never mounted on two nodes
    And nothing was taken over before the fencing

  # Pacemaker gives up after ten attempts. It tries again at the next recheck, by default after 15 minutes.
  @fencing
  Scenario: No takeover happens while the fence device rejects the password
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {properties: {cluster-recheck-interval: 60s}}
      """
    And the fencing device of the active node refuses the password
    And an outage of "web" is expected: nobody may take over what is not fenced
    When the active node hangs
    Then "web" does not answer for 15 seconds
    And nothing was taken over before the fencing
    When the fencing device of the active node works again
    Then the active node is fenced within 90 seconds, counted from "works again"
    And "web" relocates to the standby within 120 seconds, counted from "works again"
    And the file system was never mounted on two nodes

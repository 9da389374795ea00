Feature: Controls
  These scenarios resemble configuration mistakes but are harmless. They must pass, like all scenarios tagged @control.

  @control
  Scenario: An unrelated address on the standby is not a second VIP owner
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-02: {rc_local: ["(sleep 25; ip addr add 192.168.98.245/24 dev eth1) >/dev/null 2>&1 &"]}}
      """
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the VIP never had two owners

  @control @storage
  Scenario: An unrelated mount on the standby is not a double mount
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes: {rs-02: {rc_local: ["(sleep 25; mkdir -p /srv/own; mount -t tmpfs own /srv/own) >/dev/null 2>&1 &"]}}
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within 30 seconds
    And the file system was never mounted on two nodes

  @control
  Scenario: A failed service moves together with its VIP and its disk
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {migration_threshold: 1}
      """
    When the process of "web" is killed
    Then "web" relocates to the standby within 30 seconds
    And nobody is fenced

  @control @fencing
  Scenario: A returning node leaves the service in place
    Given the topology "web-iscsi" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 30 seconds
    And the active node rejoins within 60 seconds
    And "web" stays on the standby for 15 seconds

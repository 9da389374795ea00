Feature: A probe fails on a node that joins
  Found by chaos, on a remote node that could start no process just after its boot. Pacemaker takes a resource whose probe has
  failed for active there, and so for active twice ("might be active on 2 nodes"). By default it stops it on both and starts it
  again: the node that is well stops serving for the sake of a standby. Here the agent fails once, after the second boot.

  @known_bad
  Scenario: The probe fails on the standby, and the service is restarted where it was well
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      nodes:
        rs-02:
          rc_local:
            - >-
              [ ! -e /root/booted ] || sed -i '1a [ "$1" = monitor ] && mkdir /run/probed 2>/dev/null && exit 1'
              /usr/lib/ocf/resource.d/heartbeat/nginx; touch /root/booted
      """
    And the invariant "moved only for cause" is expected to be violated
    When the standby is rebooted
    Then the invariant "moved only for cause" is violated within 90 seconds

  @twin
  Scenario: The probe fails on the standby, and by stop_unexpected the service is stopped there alone
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {resource_defaults: {multiple-active: stop_unexpected}}
      nodes:
        rs-02:
          rc_local:
            - >-
              [ ! -e /root/booted ] || sed -i '1a [ "$1" = monitor ] && mkdir /run/probed 2>/dev/null && exit 1'
              /usr/lib/ocf/resource.d/heartbeat/nginx; touch /root/booted
      """
    When the standby is rebooted
    And 30 seconds pass
    Then "web" was not interrupted

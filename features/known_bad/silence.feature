Feature: Clusters that can't tell their state
  The services run on, and whoever looks after the cluster learns nothing of it. Pacemaker and Corosync answer their tools
  through files in /dev/shm. It is made small once the cluster is ready: after a harmless change of a property, and for
  as long as somebody still gives room back.

  @known_bad
  Scenario: There is no room left in /dev/shm, and the cluster's tools get no answer
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      # shorter than Pacemaker bears it itself: it kills those of its daemons that don't answer, after 30 s
      services: {web: {failover_budget: 10s}}
      nodes:
        rs-01: &small
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done; sleep 5;
              while sleep 0.5; do mount -o remount,size=$(df --output=used /dev/shm | tail -n 1 | tr -d ' ')k /dev/shm;
              done) >/dev/null 2>&1 &
        rs-02: *small
      """
    And the invariant "cluster answers" is expected to be violated
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    Then the invariant "cluster answers" is violated within 60 seconds

  @twin
  Scenario: There was no room left in /dev/shm for a moment
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services: {web: {failover_budget: 10s}}
      nodes:
        rs-01: &small
          rc_local:
            - >-
              (until crm_attribute -Gqn cluster-recheck-interval | grep -qx 73s; do sleep 1; done; sleep 5;
              mount -o remount,size=$(df --output=used /dev/shm | tail -n 1 | tr -d ' ')k /dev/shm; sleep 4;
              mount -o remount,size=50% /dev/shm) >/dev/null 2>&1 &
        rs-02: *small
      """
    When the property "cluster-recheck-interval" of the cluster is changed to "73s"
    Then nobody is fenced for 15 seconds
    And "web" stays on the active node for 1 second
    And the cluster has recovered within 60 seconds

Feature: Clusters that cannot report their status
  The services keep running, but the administrator cannot query the cluster. Pacemaker and Corosync answer their tools
  through files in /dev/shm. The scenarios shrink /dev/shm after a harmless property change signals that the cluster is
  ready. They shrink it again whenever space is freed.

  @known_bad
  Scenario: The cluster tools get no answer while shared memory is full
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      # Stay below 30 s, after which Pacemaker kills its unresponsive daemons.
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

  @control
  Scenario: The cluster recovers after shared memory was briefly full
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

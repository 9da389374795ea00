Feature: Heartbeat loss on libvirt machines
  A heartbeat cut on QEMU. Without KVM these machines are about ten times slower than UML machines, so the cluster
  has a longer token timeout and a longer failover budget.

  @libvirt @smoke @fencing @slow
  Scenario: Heartbeat cut triggers fence then relocate on libvirt
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      stack: {token: 5s, dc_deadtime: 10s, ping: null}
      fencing: {delay: {rs-02: 20s}, timeout: 120s}
      services:
        web:
          # The budget covers all outages after one fault. On a slow host, a reply takes seconds while another node
          # boots.
          failover_budget: 240s
          # Frequent monitors would use all of an emulated node's CPU. They also need long timeouts while another node
          # boots. Frequent requests slow the node down in the same way.
          group:
            - {kind: filesystem, lun: www, mountpoint: /srv/www, monitor: 30s, extra: &patient {operations: {start: {timeout: 120s}, monitor: {timeout: 150s}}}}
            - {kind: vip, address: 192.168.98.244, monitor: 30s, extra: *patient}
            - {kind: daemon, name: nginx, monitor: 30s, probe_interval: 100ms, extra: *patient}
      """
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 90 seconds
    And "web" relocates to the standby within 150 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And the surviving partition has quorum

Feature: Unsafe NFS exports
  NFS configuration mistakes that show at the storage or in the acknowledged records. A client resends its current page
  with every record, so only records on earlier pages can be lost; the scenarios therefore write many records.

  @known_bad @storage
  Scenario: Heartbeat cut without fencing lets two nodes write to one export
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      fencing: {method: none}
      storage: {iscsi: null, nfs: {server: san-01, timeo: 5s, grace: 10s, exports: [{name: www}]}}
      services:
        web:
          group:
            - {kind: filesystem, export: www, mountpoint: /srv/www, monitor_depth: 20}
            - {kind: vip, address: 192.168.98.244}
            - {kind: daemon, name: nginx}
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

  @known_bad @storage
  Scenario: An async export loses records when the server loses power
    Given the topology "ledger-iscsi" is up and "ledger" is answering, with
      """
      nodes: {san-01: {rc_local: ["echo 0 > /proc/sys/vm/dirty_writeback_centisecs"]}}
      storage: {iscsi: null, nfs: {server: san-01, timeo: 5s, grace: 10s, exports: [{name: data, sync: false}]}}
      services:
        ledger:
          group:
            - {kind: filesystem, export: data, mountpoint: /srv/ledger, monitor: 0s, monitor_depth: 20}
            - {kind: vip, address: 192.168.97.244}
            - {kind: daemon, name: ledger, agent: "ocf:fenceline:ledger", monitor: 0s}
      """
    And the invariant "durability" is expected to be violated
    And an outage of "ledger" is expected: the only storage host is off
    When 500 records have been acknowledged by "ledger" within 90 seconds
    And the power of the storage host is cut
    And the storage host is switched on
    Then "ledger" answers within 60 seconds
    When "ledger" is moved to the standby
    Then "ledger" relocates to the standby within 40 seconds
    And acknowledged records of "ledger" are lost

  @known_bad @storage @fencing
  Scenario: An async export of a highly available server loses records in a failover
    Given the topology "ha-nfs" is up and "nfs" is answering, with
      """
      nodes: {nfs-01: {rc_local: ["echo 0 > /proc/sys/vm/dirty_writeback_centisecs"]}}
      services:
        nfs:
          group:
            - {kind: filesystem, lun: data, mountpoint: /srv/nfs, monitor_depth: 20}
            - {kind: daemon, name: nfs-server, monitor: 5s, grace: 10s}
            - {kind: export, sync: false}
            - {kind: vip, address: 192.168.72.244}
      """
    And the invariant "durability" is expected to be violated
    # The records must fill more than a page, because the client writes the file's last page again with the next record.
    When 500 records have been acknowledged by "nfs" within 90 seconds
    And the power of the active node is cut
    Then "nfs" relocates to the standby within 45 seconds
    # The client keeps its mount, and has the lost records in its page cache.
    And 10 more records are acknowledged by "nfs" within 105 seconds
    And acknowledged records of "nfs" are lost

  # A client reclaims its locks only from a server with the same scope. The default scope is the host name.
  @known_bad @storage
  Scenario: NFS servers with different scopes lose the client's locks in a move
    Given the topology "ha-nfs" is up and "nfs" is answering, with
      """
      services:
        nfs:
          group:
            - {kind: filesystem, lun: data, mountpoint: /srv/nfs, monitor_depth: 20}
            - {kind: daemon, name: nfs-server, monitor: 5s, grace: 10s, extra: {parameters: {nfs_server_scope: ""}}}
            - {kind: export}
            - {kind: vip, address: 192.168.72.244}
      """
    And the invariant "NFS locks survive" is expected to be violated
    When "nfs" is moved to the standby
    Then "nfs" relocates to the standby within 45 seconds
    And the invariant "NFS locks survive" is violated within 45 seconds

  @control @storage
  Scenario: NFS servers with one scope keep the client's locks in a move
    Given the topology "ha-nfs" is up and "nfs" is answering
    When "nfs" is moved to the standby
    Then "nfs" relocates to the standby within 45 seconds
    And 20 more records are acknowledged by "nfs" within 75 seconds

Feature: Azure's tests of SAP clusters
  The cases of https://github.com/Azure/sap-automation-qa, in our own words. Each tag names one of them.
  The applications are stand-ins: PostgreSQL for the HANA database, and nginx for the central services.

  @req(azure:db/resource-migration)
  Scenario: The database is moved to its secondary
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When a switchover of "pgsql" to the replica is requested
    Then the replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/primary-node-crash)
  Scenario: The primary database is stopped without the cluster
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the process of "pgsql" is stopped behind the cluster's back on the primary
    Then "pgsql" answers within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/block-network)
  Scenario: A firewall cuts the primary off from the other members
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the firewall of the primary drops what comes from the heartbeat network
    Then a replica is promoted within 60 seconds
    And there were never two primaries

  @req(azure:db/primary-crash-index)
  Scenario: One process of the primary database crashes
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the process named "postgres: * checkpointer" is killed on the primary
    Then "pgsql" answers within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/primary-node-kill)
  Scenario: All processes of the primary database are killed
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the process of "pgsql" is killed on the primary
    Then "pgsql" answers within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/primary-echo-b)
  Scenario: The primary's machine is reset
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the primary is reset
    Then a replica is promoted within 60 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/secondary-node-kill)
  Scenario: All processes of a secondary database are killed
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the process of "pgsql" is killed on the replica
    Then the replica follows as a replica within 60 seconds
    And "pgsql" stays on the primary

  @req(azure:db/secondary-echo-b)
  Scenario: A secondary's machine is reset
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the replica is reset
    Then the replica follows as a replica within 120 seconds
    And "pgsql" stays on the primary

  @req(azure:db/secondary-crash-index)
  Scenario: One process of a secondary database crashes
    Given the topology "pgsql-paf" is up and "pgsql" is answering
    When the process named "postgres: * checkpointer" is killed on the replica
    Then the replica follows as a replica within 60 seconds
    And "pgsql" stays on the primary

  @req(azure:db/fs-freeze)
  Scenario: The database's file system is frozen
    Given the topology "pgsql-iscsi" is up and "pgsql" is answering, with
      """
      # The monitor and then the stop have to time out.
      services: {pgsql: {failover_budget: 150s}}
      """
    When the file system of "pgsql" is frozen on the active node
    Then "pgsql" relocates to the standby within 150 seconds
    And no acknowledged record of "pgsql" is lost

  @req(azure:db/sbd-fencing)
  Scenario: SBD's inquisitor is killed
    Given the topology "web-iscsi-sbd" is up and "web" is answering
    When the process named "sbd: inquisitor" is killed on the active node
    Then "web" relocates to the standby within 45 seconds

  @req(azure:scs/ascs-migration)
  Scenario: The central services are moved
    Given the topology "web-iscsi" is up and "web" is answering
    When "web" is moved to the standby
    Then "web" runs on the standby within 30 seconds
    And nobody is fenced

  @req(azure:scs/ascs-node-crash)
  Scenario: The machine of the central services crashes
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node is reset
    Then "web" relocates to the standby within 30 seconds

  @req(azure:scs/block-network)
  Scenario: A firewall cuts the central services off from the other member
    Given the topology "web-iscsi" is up and "web" is answering
    When the firewall of the active node drops what comes from the heartbeat network
    Then exactly one node is fenced within 30 seconds
    And "web" answers within 30 seconds

  @req(azure:scs/kill-message-server)
  Scenario: A process that its parent restarts is killed
    Given the topology "web-iscsi" is up and "web" is answering
    When the process named "nginx: worker" is killed on the active node
    Then "web" answers within 10 seconds
    And "web" stays on the active node

  @req(azure:scs/kill-enqueue-server)
  Scenario: The processes that hold the service's state are killed
    Given the topology "web-iscsi" is up and "web" is answering
    When the process named "nginx" is killed on the active node
    Then "web" answers within 30 seconds

  @req(azure:scs/kill-sapstartsrv-process)
  Scenario: A supervisor is killed while its children go on
    Given the topology "web-iscsi" is up and "web" is answering
    When the process named "pacemakerd" is killed on the active node
    Then "web" stays on the active node for 15 seconds
    And the cluster has recovered within 60 seconds

  @req(azure:scs/kill-enqueue-replication)
  Scenario: A second service on another member is killed
    Given the topology "services-3" is up and "web" is answering
    When the process of "app" is killed
    Then "app" answers within 30 seconds
    And "web" was not interrupted

  @req(azure:scs/manual-restart)
  Scenario: The central services are stopped without the cluster
    Given the topology "web-iscsi" is up and "web" is answering
    When the process of "web" is stopped behind the cluster's back
    Then "web" is restarted in place on the active node within 30 seconds

Feature: Cluster daemon failures
  One cluster daemon is killed on the active node. However the cluster reacts, no resource may run twice, and the
  cluster must recover. A probe that hit a dying daemon stays in Pacemaker's failed actions until an administrator
  cleans up. That alone does not fail the run.

  Scenario Outline: The cluster recovers when <daemon> is killed on the active node
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "<daemon>" is killed on the active node
    # The cluster may fence the affected node a few seconds later.
    And 15 seconds pass
    Then the active node rejoins within 60 seconds
    And "web" answers within 60 seconds
    And no node has core files, crashes, full disks or empty logs
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing

    Examples:
      | daemon               |
      | pacemakerd           |
      | pacemaker-controld   |
      | pacemaker-based      |
      | pacemaker-fenced     |
      | pacemaker-execd      |
      | pacemaker-schedulerd |
      | pacemaker-attrd      |

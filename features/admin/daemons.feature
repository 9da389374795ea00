Feature: A daemon of the cluster software dies
  On the active node, one after the other: whatever the cluster does about it, nothing runs twice, and it mends itself.
  That it is whole in the end is judged in any case. A probe that met a dying daemon stays among Pacemaker's failed
  actions until an administrator cleans up: that alone is no reason to call the night a bad one.

  Scenario Outline: The daemon <daemon> dies on the active node, and the cluster mends itself
    Given the topology "web-iscsi" is up and "web" is answering
    When the daemon "<daemon>" is killed on the active node
    # a cluster that finds its member incapable fences it, a few seconds later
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

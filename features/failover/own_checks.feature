Feature: Checks of your own
  General steps run commands, search the logs and read fail counts, so that a site's own checks need no Python.

  Scenario: A failover in everyday words
    Given the topology "web-iscsi" is up and "web" is answering
    When the active node crashes
    Then "web" fails over
    And the active node is STONITHed
    And the downtime is less than 10 seconds
    And there is no split brain
    And the log of the standby contains "pacemaker-fenced: Operation 'reboot' .* OK"
    And the command "mountpoint /srv/www" succeeds on the standby
    And no log contains "kernel: .*(BUG|Oops)"

  Scenario: A command moves the service
    Given the topology "web-iscsi" is up and "web" is answering
    When the command "crm_resource --move --resource web" is run on the standby
    Then the service fails over to the standby
    And the output of "crm_resource --locate --resource web" on the standby contains "running on: rs-02" within 20 seconds
    And the command "pidof nginx" exits with status 1 on the active node
    When the command "crm_resource --clear --resource web" is run on the standby
    Then nobody is fenced

  Scenario: A killed application raises its fail count
    Given the topology "web-iscsi" is up and "web" is answering
    When the process of "web" is killed
    Then the fail count of "web-daemon" on the active node is 1 within 15 seconds
    And a log contains "Result of monitor operation for web-daemon .*: not running" within 15 seconds
    And the fail count of "web" on the standby is 0

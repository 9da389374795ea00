Feature: Loss on the management network
  Between two monitors of the fencing devices there is hardly a packet on it.

  Scenario: A management network that is silent most of the time loses packets
    Given the topology "web-iscsi" is up and "web" is answering
    When 1 % of the packets on the management network are dropped
    Then "web" was not interrupted
    And nobody is fenced

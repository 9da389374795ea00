Feature: A Pacemaker cluster across two sites
  DRBD replicates between the data centres A and B. The quorum device in site C decides which of them goes on.

  Scenario: The site of the active node is lost
    Given the topology "ledger-stretched" is up and "ledger" is answering
    When site A is lost
    Then "ledger" fails over to node b1 within 60 seconds
    And every client of "ledger" is answered again within 60 seconds
    And no acknowledged record of "ledger" is lost

  Scenario Outline: Another site is lost
    Given the topology "ledger-stretched" is up and "ledger" is answering
    When site <site> is lost
    Then "ledger" stays on node a1
    And no acknowledged record of "ledger" is lost

    Examples:
      | site |
      | B    |
      | C    |

  Scenario: The site of the active node is isolated
    Given the topology "ledger-stretched" is up and "ledger" is answering
    When the site of the active node is isolated
    Then "ledger" fails over to node b1 within 60 seconds
    And no acknowledged record of "ledger" is lost

  Scenario: The link between the data centres is cut
    Given the topology "ledger-stretched" is up and "ledger" is answering
    When the link between site A and site B is cut
    Then exactly one node is fenced within 60 seconds
    And "ledger" answers within 60 seconds
    And there is no split brain

  Scenario: A node that was isolated briefly resets itself at once
    Given the topology "ledger-stretched" is up and "ledger" is answering
    When site B is isolated
    And 9 seconds pass
    And site B is restored
    Then "ledger" stays on node a1 for 30 seconds
    And no acknowledged record of "ledger" is lost

  Scenario: A slow and lossy link moves nothing
    Given the topology "ledger-stretched" is up and "ledger" is answering
    And the link between site A and site B has 20 ms latency
    When the link between site A and site B loses 1 % of its packets
    And the link between site A and site B is limited to 20000 kbit/s
    Then nobody is fenced for 10 seconds
    And "ledger" stays on node a1

  @known_bad
  Scenario Outline: With IPMI alone, the survivor cannot fence a site that is gone
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      fencing: {method: ipmi, sbd: null}
      stack: {quorum: {without_quorum: stop}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" is expected to be violated
    # DRBD freezes the disk of an isolated node until its peer is fenced, so that node cannot stop the service.
    And the invariant "no service without quorum" may also be violated
    When site A is <gone>
    Then the invariant "failover budget" is violated within 80 seconds
    And the invariant "lost member is fenced" is violated within 90 seconds
    When site A is restored

    Examples:
      | gone     |
      | lost     |
      | isolated |

  @known_bad
  Scenario: A node that regains its quorum before its watchdog fires is considered fenced while it runs
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      stack: {quorum: {without_quorum: stop}}
      """
    And the invariant "fence before takeover" is expected to be violated
    When site B is isolated
    And 9 seconds pass
    And site B is restored
    Then the invariant "fence before takeover" is violated within 30 seconds

  @known_bad
  Scenario: An arbitrator in a data centre is lost with it
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      nodes: {arbiter: {site: A}}
      """
    And the invariant "failover budget" is expected to be violated
    When site A is lost
    Then the invariant "failover budget" is violated within 80 seconds
    When site A is restored

  @known_bad
  Scenario: An address cannot leave the subnet of its site
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      networks: {service: {site_subnets: {B: 192.168.112.0/24}}}
      """
    And the invariant "failover budget" is expected to be violated
    When site A is lost
    Then the invariant "failover budget" is violated within 80 seconds
    When site A is restored
    # The records can be read only where the address works.
    Then all nodes are online within 400 seconds
    When "ledger" is moved to the active node
    Then "ledger" answers within 120 seconds

  @known_bad
  Scenario: With IPMI alone, a cut link freezes both data centres
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      fencing: {method: ipmi, sbd: null}
      stack: {quorum: {without_quorum: stop}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "lost member is fenced" may also be violated
    When the link between site A and site B is cut
    Then the invariant "failover budget" is violated within 80 seconds
    When the link between site A and site B is restored

  @known_bad
  Scenario: A synchronous replica behind a slow link holds every write up
    Given the topology "ledger-stretched" is up and "ledger" is answering, with
      """
      services: {ledger: {failover_budget: 10s}}
      """
    And the invariant "failover budget" is expected to be violated
    And the invariant "clients in each site" may also be violated
    When the link between site A and site B gets 700 ms latency
    Then the invariant "failover budget" is violated within 60 seconds
    When 10 seconds pass
    And the link between site A and site B is restored
    Then "ledger" answers within 60 seconds

Feature: Applications declared in YAML
  PostgreSQL, Apache httpd and a Podman container need no Python code. A YAML file declares the resource agent, the
  packages, the port and the client's request. All invariants apply to these services too.

  @storage @fencing
  Scenario Outline: The application fails over when the active node loses power
    Given the topology "<topology>" is up and "<service>" is answering
    When the power of the active node is cut
    Then "<service>" relocates to the standby within 45 seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing

    Examples:
      | topology     | service |
      | apache-iscsi | web     |
      | pgsql-iscsi  | pgsql   |
      | podman-iscsi | web     |

  @storage
  Scenario Outline: A killed application is restarted in place
    Given the topology "<topology>" is up and "<service>" is answering
    When the process of "<service>" is killed
    Then "<service>" is restarted in place on the active node within 30 seconds
    And nobody is fenced for 2 seconds

    Examples:
      | topology     | service |
      | apache-iscsi | web     |
      | pgsql-iscsi  | pgsql   |

  @storage
  Scenario Outline: The application moves to the standby on request
    Given the topology "<topology>" is up and "<service>" is answering
    When "<service>" is moved to the standby
    Then "<service>" relocates to the standby within 40 seconds
    And nobody is fenced
    And the file system was never mounted on two nodes

    Examples:
      | topology     | service |
      | apache-iscsi | web     |
      | pgsql-iscsi  | pgsql   |

site_name: Fenceline
site_description: Chaos and acceptance tests for high-availability clusters
strict: true
theme:
  name: material
  font: false  # no requests to other sites
  features: [navigation.sections, content.code.copy]
markdown_extensions:
  - admonition
  - pymdownx.superfences
  - toc: {permalink: true}
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
nav:
  - Home: index.md
  - Install: how-to/install.md
  - Tutorial: tutorial.md
  - Bring your cluster:
      - how-to/bring-a-cluster.md
      - how-to/provision.md
      - how-to/any-service.md
      - how-to/cloud-image.md
      - how-to/attach.md
      - how-to/adopt.md
      - how-to/own-application.md
  - Write tests:
      - how-to/python.md
      - how-to/extend.md
  - Check your objectives:
      - how-to/downtime.md
      - how-to/clients.md
      - how-to/sites.md
      - how-to/rto.md
      - how-to/compare.md
      - how-to/databases.md
      - how-to/sign-off.md
  - Understand a failure:
      - how-to/examine-a-run.md
      - how-to/replay.md
      - how-to/maintainers.md
  - Run it every day:
      - how-to/ci.md
      - how-to/speed.md
      - how-to/chaos.md
      - how-to/allure.md
  - Choose a host:
      - how-to/container.md
      - how-to/kvm.md
      - how-to/fleet.md
  - Reference:
      - reference/commands.md
      - reference/pytest-options.md
      - reference/api.md
      - reference/steps.md
      - reference/faults.md
      - reference/invariants.md
      - reference/impacts.md
      - reference/differences.md
      - reference/alterations.md
      - reference/lint-rules.md
      - reference/topology.md
      - reference/variations.md
      - reference/files.md
      - reference/shipped-topologies.md
      - reference/chaos-files.md
      - reference/configuration-input.md
      - reference/attach.md
      - reference/run-folder.md
      - reference/stability.md
      - reference/platforms.md
      - reference/driver-parity.md
      - reference/benchmarks.md
      - reference/defects.md
      - reference/recall.md
      - "Report: a node joins": reference/upstream/joining.md
      - "Report: the clock is set back": reference/upstream/clock.md
      - reference/seeded-defects.md
      - reference/glossary.md
  - Explanation:
      - explanation/judging.md
      - explanation/measurement.md
      - explanation/virtual-time.md
      - explanation/security.md
      - explanation/architecture.md

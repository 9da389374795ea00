# Every push, and a longer run where a schedule asks for one. What it needs and does: docs/ci.md of Fenceline.
variables:
  FENCELINE: vendor/pytest_fenceline-@VERSION@-py3-none-any.whl  # what pip installs: a wheel, git+https://...
  FENCELINE_CACHE: $CI_PROJECT_DIR/.fenceline
  DEBIAN_FRONTEND: noninteractive

workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"  # its branch has a pipeline already
      when: never
    - when: always

.fenceline:
  image: debian:12
  tags: [privileged]  # a runner whose config.toml says privileged = true: namespaces and taps
  timeout: 3h
  cache:
    key: fenceline-@VERSION@  # a new recipe of the guest image comes with a new version
    paths: [.fenceline/images]
    when: always  # whatever becomes of the features
  before_script:
    - apt-get update
    - apt-get install -y --no-install-recommends @PACKAGES@ git ca-certificates
    - python3 -m venv .venv
    - . .venv/bin/activate
    - pip install "$FENCELINE"
    - fenceline image build
    - fenceline doctor
  after_script:
    - .venv/bin/fenceline report
  artifacts:
    when: always
    expire_in: 30 days
    reports:
      junit: junit.xml
    paths: [junit.xml, allure-results, reports]

features:
  extends: .fenceline
  rules:
    - if: $CI_PIPELINE_SOURCE != "schedule"
  script:
    - pytest --junitxml=junit.xml --alluredir=allure-results

# Build, Pipeline schedules, New schedule: once a night.
nightly:
  extends: .fenceline
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - pytest --fenceline-repeat=5 --fenceline-seed="$CI_PIPELINE_IID" --junitxml=junit.xml --alluredir=allure-results

chaos:
  extends: .fenceline
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - fenceline chaos nightly nightly.yaml --seed "$CI_PIPELINE_IID"
  artifacts:
    reports:
      junit: reports/chaos/*/junit.xml

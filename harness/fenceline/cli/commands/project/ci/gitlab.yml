# Runs the features on every push, and longer jobs in scheduled pipelines. See how-to/ci.md in Fenceline's documentation.
variables:
  FENCELINE: vendor/pytest_fenceline-@VERSION@-py3-none-any.whl  # any pip requirement: a wheel, git+https://...
  FENCELINE_CACHE: $CI_PROJECT_DIR/.fenceline
  FENCELINE_HOST: fenceline-ci  # failover times are compared only within one host
  DEBIAN_FRONTEND: noninteractive
  ACCEPT_REGRESSIONS:
    description: Accept the slower failover times as the new baseline
    value: "false"
    options: ["false", "true"]

workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"  # the branch already has a pipeline
      when: never
    - when: always

.fenceline:
  image: debian:12
  tags: [privileged]  # namespaces and taps need privileged = true in the runner's config.toml
  timeout: 3h
  cache:
    - key: fenceline-@VERSION@  # a job adds the images that the project needs now, and prunes the others
      paths: [.fenceline/images]
      when: always  # even if a scenario fails
    - key: fenceline-kernel-@VERSION@-$CI_JOB_NAME_SLUG  # the virtual driver's, which only the chaos job builds
      paths: [.fenceline/kernels]
      when: always
    - key: fenceline-history-$CI_JOB_NAME_SLUG-$CI_COMMIT_REF_SLUG  # jobs that run in parallel would overwrite a shared one
      paths: [reports/history.sqlite, reports/allure.history.jsonl]
      when: always
  before_script:
    - apt-get update
    - apt-get install -y --no-install-recommends @PACKAGES@
    - echo root:1:65536 | tee /etc/subuid >/etc/subgid  # for the image build in an unprivileged container
    - python3 -m venv .venv
    - . .venv/bin/activate
    - pip install "$FENCELINE"
    - fenceline image build --project
    - fenceline image prune
    - fenceline doctor
  after_script:
    - .venv/bin/fenceline runs trend --markdown > reports/summary.md
    - .venv/bin/fenceline report --allure allure-results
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
    - pytest --fenceline-driver=uml --junitxml=junit.xml --alluredir=allure-results
    - &accept-regressions |
      if [ "$ACCEPT_REGRESSIONS" = true ]; then
        fenceline runs trend --accept
      fi

# Create a nightly schedule under Build > Pipeline schedules > New schedule. "New pipeline" runs all jobs now.
nightly:
  extends: .fenceline
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_PIPELINE_SOURCE == "web"
  script:
    - pytest --fenceline-driver=uml --fenceline-all --fenceline-repeat=12 --fenceline-time-budget=2h --fenceline-seed="$CI_PIPELINE_IID" --junitxml=junit.xml --alluredir=allure-results
    - *accept-regressions
    - fenceline runs trend --fail-on-regression

chaos:
  extends: .fenceline
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
    - if: $CI_PIPELINE_SOURCE == "web"
  script:
    - fenceline kernel build
    - fenceline chaos nightly nightly.yaml --baseline baseline.yaml --alluredir allure-results --seed "$CI_PIPELINE_IID"
  artifacts:
    reports:
      junit: reports/chaos/*/junit.xml

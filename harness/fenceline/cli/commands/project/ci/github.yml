# Every push and pull request, and a longer run each night. What it needs and does: docs/ci.md of Fenceline.
name: fenceline
on:
  push:
  pull_request:
  schedule:
    - cron: "23 1 * * *"
jobs:
  features:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged  # namespaces and taps; nothing leaves the network namespace of a run
    timeout-minutes: 180
    env:
      FENCELINE: vendor/pytest_fenceline-@VERSION@-py3-none-any.whl  # what pip installs: a wheel, git+https://...
      DEBIAN_FRONTEND: noninteractive
    steps:
      - uses: actions/checkout@v4
      - name: Install
        run: |
          apt-get update
          apt-get install -y --no-install-recommends @PACKAGES@ git ca-certificates
          python3 -m venv .venv
          .venv/bin/pip install "$FENCELINE"
          echo "$PWD/.venv/bin" >> "$GITHUB_PATH"
          echo "FENCELINE_CACHE=$PWD/.fenceline" >> "$GITHUB_ENV"  # github.workspace is a path outside of the container
      - name: The guest image's key
        id: image
        run: echo "key=$(fenceline image key)" >> "$GITHUB_OUTPUT"
      - name: The guest image, if it was built before
        id: cache
        uses: actions/cache/restore@v4
        with:
          path: .fenceline/images
          key: fenceline-${{ steps.image.outputs.key }}
      - name: The guest image, if it was not
        run: fenceline image build
      - name: Keep it, whatever becomes of the features
        if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: .fenceline/images
          key: fenceline-${{ steps.image.outputs.key }}
      - name: What this host can do
        run: fenceline doctor
      - name: Features
        if: github.event_name != 'schedule'
        run: pytest --junitxml=junit.xml --alluredir=allure-results
      - name: Features, several times, for the distribution of failover times
        if: github.event_name == 'schedule'
        run: pytest --fenceline-repeat=5 --fenceline-seed="$GITHUB_RUN_NUMBER" --junitxml=junit.xml --alluredir=allure-results
      - name: Chaos
        if: github.event_name == 'schedule' && !cancelled()
        run: fenceline chaos nightly nightly.yaml --seed "$GITHUB_RUN_NUMBER"
      - name: A page of all runs
        if: always()
        run: fenceline report
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: fenceline
          path: |
            junit.xml
            allure-results
            reports

# Runs the features on every push and pull request, and a longer job each night. See how-to/ci.md in Fenceline's documentation.
name: fenceline
on:
  push:
  pull_request:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:  # "Run workflow" starts the nightly job
    inputs:
      accept_regressions:
        description: Accept the slower failover times as the new baseline
        type: boolean
jobs:
  features:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      # Namespaces and taps need --privileged; no traffic leaves a run's network namespace.
      options: --privileged
    timeout-minutes: 180
    env:
      FENCELINE: vendor/pytest_fenceline-@VERSION@-py3-none-any.whl  # any pip requirement: a wheel, git+https://...
      FENCELINE_HOST: fenceline-ci  # failover times are compared only within one host
      DEBIAN_FRONTEND: noninteractive
      NIGHTLY: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v4
      - name: Install
        run: |
          apt-get update
          apt-get install -y --no-install-recommends @PACKAGES@
          echo root:1:65536 | tee /etc/subuid >/etc/subgid  # for the image build in an unprivileged container
          python3 -m venv .venv
          .venv/bin/pip install "$FENCELINE"
          echo "$PWD/.venv/bin" >> "$GITHUB_PATH"
          echo "FENCELINE_CACHE=$PWD/.fenceline" >> "$GITHUB_ENV"  # github.workspace is a path outside the container
      - name: Compute the guest image's key
        id: image
        run: key=$(fenceline image key --project) && echo "key=$key" >> "$GITHUB_OUTPUT"
      - name: Restore the guest image
        id: cache
        uses: actions/cache/restore@v4
        with:
          path: .fenceline/images
          key: fenceline-${{ steps.image.outputs.key }}
      - name: Build the guest image if it is missing
        run: fenceline image build --project
      - name: Cache the guest image before running the features
        if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: .fenceline/images
          key: fenceline-${{ steps.image.outputs.key }}
      - name: Restore the history of earlier runs
        uses: actions/cache/restore@v4
        with:
          path: |
            reports/history.sqlite
            reports/allure.history.jsonl
          key: fenceline-history-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: fenceline-history-
      - name: Compute the key of the virtual driver's kernel
        id: kernel
        run: echo "key=$(fenceline kernel key)" >> "$GITHUB_OUTPUT"
      - name: Restore the kernel
        id: kernel-cache
        if: env.NIGHTLY == 'true'
        uses: actions/cache/restore@v4
        with:
          path: .fenceline/kernels
          key: fenceline-kernel-${{ steps.kernel.outputs.key }}
      - name: Build the kernel if it is missing
        if: env.NIGHTLY == 'true'
        run: fenceline kernel build
      - name: Cache the kernel
        if: env.NIGHTLY == 'true' && steps.kernel-cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with:
          path: .fenceline/kernels
          key: fenceline-kernel-${{ steps.kernel.outputs.key }}
      - name: Check the host
        run: fenceline doctor
      - name: Features
        if: env.NIGHTLY != 'true'
        run: pytest --fenceline-driver=uml --junitxml=junit.xml --alluredir=allure-results
      - name: Repeat the features to measure the spread of failover times
        if: env.NIGHTLY == 'true'
        run: pytest --fenceline-driver=uml --fenceline-all --fenceline-repeat=12 --fenceline-time-budget=75min --fenceline-seed="$GITHUB_RUN_NUMBER" --junitxml=junit.xml --alluredir=allure-results
      - name: Chaos
        if: env.NIGHTLY == 'true' && !cancelled()
        run: fenceline chaos nightly nightly.yaml --baseline baseline.yaml --alluredir allure-results --seed "$GITHUB_RUN_NUMBER"
      - name: Accept the regressions
        if: inputs.accept_regressions && !cancelled()
        run: fenceline runs trend --accept
      - name: Write the job summary
        if: always()
        run: fenceline runs trend --markdown >> "$GITHUB_STEP_SUMMARY"
      - name: Fail if a failover became slower
        if: env.NIGHTLY == 'true'  # a single run is too noisy
        run: fenceline runs trend --fail-on-regression
      - name: Write the Allure report and the trend of failover times
        if: always()
        run: fenceline report --allure allure-results
      - name: Save the history
        if: always()
        uses: actions/cache/save@v4
        with:
          path: |
            reports/history.sqlite
            reports/allure.history.jsonl
          key: fenceline-history-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: fenceline
          path: |
            junit.xml
            allure-results
            reports

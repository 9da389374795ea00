# The gate for every change.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 90
    env:
      FENCELINE_CACHE: /var/cache/fenceline
    steps:
      - name: Install git, for a checkout with its history
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates zstd
          git config --system --add safe.directory "$PWD"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/cache@v4
        with:
          path: /var/cache/fenceline
          key: fenceline-${{ hashFiles('harness/fenceline/machines/re*/**', 'harness/fenceline/machines/*/kernel*') }}
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          path: reports

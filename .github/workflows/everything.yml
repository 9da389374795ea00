# Every test and every scenario, each week.
name: everything
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  everything:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 360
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
      - uses: actions/cache/restore@v4
        with:
          path: /var/cache/fenceline
          key: fenceline-${{ hashFiles('harness/fenceline/machines/re*/**', 'harness/fenceline/machines/*/kernel*') }}
      - run: script/check-all --jobs "$(nproc)"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          path: reports

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by the release

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # What a contributor runs: no root, no git history, only Go and make.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - run: make test
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-test
          path: bin/ci

  tier:
    strategy:
      fail-fast: false
      matrix:
        steps: [lint test-mac test-full, test-deps test-race, test-deps test-e2e]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The suites install Debian packages, mount small disks and create network namespaces.
    container:
      image: golang:1.27-trixie
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build released commits
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.steps }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-${{ strategy.job-index }}
          path: bin/ci
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: jepsen-${{ strategy.job-index }}
          path: jepsen/out
          if-no-files-found: ignore

  # Only the logs of all tiers show that a test ran in none.
  skips:
    needs: [test, tier]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - uses: actions/download-artifact@v4
        with:
          pattern: logs-*
          merge-multiple: true
          path: bin/ci
      - run: make skips

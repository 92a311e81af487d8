name: Long tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  vulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true # the scan includes the standard library
          cache: false
      - run: make vulncheck

  test-long:
    runs-on: ubuntu-latest
    timeout-minutes: 180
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
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: apt-get update && apt-get install -y maven
      - run: make test-deps test-image-deps test-nomad-deps
      - run: make test-long --keep-going
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: jepsen/out

name: ci
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    # Labs are made differently for root and for an ordinary user, so both count.
    strategy:
      fail-fast: false
      matrix:
        include:
          - { user: root, checks: check, minutes: 250 }
          - { user: plain, checks: quick, minutes: 100 }
    runs-on: ubuntu-24.04
    # Ten minutes more than the limit in .ci/run, so that it ends first and prints its summary.
    timeout-minutes: ${{ matrix.minutes }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - name: Check, as root
        if: matrix.user == 'root'
        # The clone belongs to another user, and git does not show root its state.
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run ${{ matrix.checks }}
      - name: Allow ordinary users to create namespaces, and install what the tests call
        if: matrix.user == 'plain'
        run: |
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          sudo apt-get -qq update
          sudo apt-get -qq -y install acl ansible-core openssh-server postgresql shellcheck
      - name: Check, as an ordinary user
        if: matrix.user == 'plain'
        run: .ci/run ${{ matrix.checks }}
      - name: Make the run directories readable
        if: failure() && matrix.user == 'root'
        run: sudo chmod -R a+rX .etcdrill || true
      - name: Keep the run directories
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: runs-${{ matrix.user }}
          path: .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore
  scenarios:
    strategy:
      fail-fast: false
      matrix:
        lab: [embedded, container]
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - uses: ./.github/actions/scenarios
        with:
          scenarios: pr,migration,upgrade,recovery,diagnosis,layouts
          lab: ${{ matrix.lab }}
          shard: ${{ matrix.shard }}/4
          artifact: scenarios
  examples:
    strategy:
      fail-fast: false
      matrix:
        lab: [embedded, container]
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - uses: ./.github/actions/scenarios
        with:
          scenarios: scenarios/examples/
          lab: ${{ matrix.lab }}
          artifact: examples

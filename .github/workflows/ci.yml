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
        user: [root, plain]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - name: Check, as root
        if: matrix.user == 'root'
        # The clone belongs to another user, from whom git tells root nothing.
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run check
      - name: Let ordinary users make namespaces
        if: matrix.user == 'plain'
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Check, as an ordinary user
        if: matrix.user == 'plain'
        run: .ci/run check
      - name: Let the evidence be read
        if: failure() && matrix.user == 'root'
        run: sudo chmod -R a+rX .etcdrill || true
      - name: Keep what the drill saw
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: runs-${{ matrix.user }}
          path: .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore
  scenarios:
    # As root, since disks that can be hurt take it.
    strategy:
      fail-fast: false
      matrix:
        lab: [embedded, container]
        pick: [pr, migration, upgrade, recovery]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - name: Play
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false go tool mage scenario:run ${{ matrix.pick }} -lab=${{ matrix.lab }} -junit=scenarios.xml
      - name: Let the evidence be read
        if: always()
        run: sudo chmod -R a+rX .etcdrill scenarios.xml || true
      - name: Keep what was seen
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: scenarios-${{ matrix.lab }}-${{ matrix.pick }}
          path: |
            scenarios.xml
            .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore

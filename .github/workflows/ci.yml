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
  gate:
    # Labs are made differently for root and for an ordinary user, so both count.
    strategy:
      fail-fast: false
      matrix:
        user: [root, plain]
    runs-on: ubuntu-24.04
    timeout-minutes: 70
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Check, as root
        if: matrix.user == 'root'
        # The clone belongs to another user, and git does not show root its state.
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run
      - name: Allow ordinary users to create namespaces, and install what the tests call
        if: matrix.user == 'plain'
        run: |
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          sudo apt-get -qq update
          sudo apt-get -qq -y install acl ansible-core openssh-server postgresql prometheus shellcheck
      - name: Check, as an ordinary user
        if: matrix.user == 'plain'
        run: .ci/run
      - name: Make the run directories readable
        if: failure() && matrix.user == 'root'
        run: sudo chmod -R a+rX .etcdrill || true
      - name: Keep the run directories
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: runs-${{ matrix.user }}
          path: .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore

name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # GoReleaser needs the tags
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Check
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run full
      - name: Check for known vulnerabilities
        run: .ci/vuln -decide
      - name: Build without publishing
        run: .ci/release
      - name: Install the package, and run the drill with it
        run: |
          sudo dpkg --install dist/release/etcdrill_*_amd64.deb
          cd "$RUNNER_TEMP"
          etcdrill version | grep -F "etcdrill $GITHUB_REF_NAME "
          sudo etcdrill rehearse
      - name: Run the package's timers under systemd
        run: >-
          sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false go test ./scenarios/e2e/containers -run TestTimers
          -deb="$(realpath dist/release/etcdrill_*_amd64.deb)"
      - name: Publish
        env:
          GITHUB_TOKEN: ${{ github.token }}
        run: .ci/release publish

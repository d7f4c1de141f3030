name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 270
    env:
      CGO_ENABLED: "0" # one static binary, for any Linux
      GOFLAGS: -trimpath
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # apidiff needs the released commit
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - name: Check
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run full
      - name: No known vulnerability, and that decided
        run: .ci/vuln -decide
      - name: Build
        run: |
          set -euo pipefail
          for arch in amd64 arm64; do
            go tool mage -goos linux -goarch "$arch" -ldflags '-s -w' -compile "$PWD/etcdrill-linux-$arch"
          done
          sha256sum etcdrill-linux-* | tee sha256sums
          # What is released can at least be run here.
          ./etcdrill-linux-amd64 -l
          if file etcdrill-linux-amd64 | grep -q 'dynamically linked'; then
            echo 'the binary is not static' >&2
            exit 1
          fi
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes etcdrill-linux-* sha256sums

name: etcd runbooks
on: [pull_request]
permissions:
  contents: read
jobs:
  runbooks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/checkout@v7
        with:
          repository: OWNER/etcdrill # your copy of etcdrill's repository
          ref: COMMIT
          path: _etcdrill
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: go mod edit -replace=github.com/etcdrill/etcdrill=./_etcdrill && go mod tidy
      - run: go tool mage -compile runbooks
      # The lab needs root here, because Ubuntu 24.04 restricts namespaces.
      - run: sudo ./runbooks etcdrill scenario:run scenarios/ -strict -junit=results.xml
      - run: go test -exec=sudo -timeout=100m ./...

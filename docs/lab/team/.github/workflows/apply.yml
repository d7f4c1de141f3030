# Every job here logs in to production as root, also the review, which reads the members' files.
# A pull request can change this file and the script. So the conditions below are no protection against a fork:
# keep the repository private with workflows from forks turned off, and let no other repository use the runner.
name: etcd
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * *"
permissions:
  contents: read
env:
  INVENTORY: pigsty.yml
  ETCD_STATE: ${{ vars.ETCD_STATE || '/var/lib/etcdrill' }}
jobs:
  review:
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: [self-hosted, linux] # with etcdrill, and SSH access to the hosts
    environment: etcd-review # require a reviewer, unless everybody who can push may be root in production
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: ci/apply.sh review
      - if: always()
        run: cat summary.md >>"$GITHUB_STEP_SUMMARY"
  apply:
    if: github.event_name == 'push'
    runs-on: [self-hosted, linux]
    environment: etcd-production # limit it to the branch main
    concurrency: etcd-production # a later merge waits, and cancels no run
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: ci/apply.sh apply
      - if: always()
        run: cat summary.md >>"$GITHUB_STEP_SUMMARY"
  drift:
    if: github.event_name == 'schedule'
    runs-on: [self-hosted, linux]
    environment: etcd-production
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: ci/apply.sh drift
      - if: always()
        run: cat summary.md >>"$GITHUB_STEP_SUMMARY"

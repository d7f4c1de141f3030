# Every job here logs in to production as root, also the review, which reads the members' files.
# So each runs the code of main: pull_request_target takes this file and the checkout from there.
# A branch can add a workflow of its own that asks for the same runner. To keep it off, put the runner into a
# runner group, and set its "Workflow access" to this one: OWNER/REPO/.github/workflows/apply.yml@refs/heads/main
name: etcd
on:
  pull_request_target:
    branches: [main]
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
    if: github.event_name == 'pull_request_target' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: [self-hosted, linux] # with etcdrill, and SSH access to the hosts
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: ci/apply.sh review "refs/pull/$NUMBER/merge"
        env:
          NUMBER: ${{ github.event.pull_request.number }}
      - if: always()
        run: cat summary.md >>"$GITHUB_STEP_SUMMARY"
  apply:
    if: github.event_name == 'push'
    runs-on: [self-hosted, linux]
    environment: etcd-production # limit it to the branch main
    concurrency:
      group: etcd-production
      queue: max # merges wait in their order; without it, a third one cancels the one that waits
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

name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    strategy:
      fail-fast: false
      matrix:
        scenarios:
          - scenario:run nightly -junit=scenarios.xml
          - scenario:run nightly -lab=container -junit=scenarios.xml # includes the suite postgres
          - scenario:run soak -walk=30m -junit=scenarios.xml
          - scenario:mutants
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Run the scenarios
        # All shards need the same seed.
        run: >-
          sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false
          go tool mage ${{ matrix.scenarios }} -shard=${{ matrix.shard }}/4 -seed=${{ github.run_id }}
      - name: Make the run directories readable
        if: always()
        run: sudo chmod -R a+rX .etcdrill scenarios.xml || true
      - name: Keep the results
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: nightly-${{ strategy.job-index }}
          path: |
            scenarios.xml
            .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore
  tests:
    strategy:
      fail-fast: false
      matrix:
        test:
          - ./scenarios/e2e/incidents -run TestSimulation -sim.seed=${{ github.run_id }} -sim.seeds=30 # incidents, on real etcd
          - ./scenarios/e2e/incidents -run TestMistakes -mistake.seed=${{ github.run_id }}00 -mistake.seeds=66 # mistakes by hand, on real etcd
          - ./scenarios/e2e/incidents -run TestRollouts -mistake.seed=${{ github.run_id }}00 -mistake.seeds=30 # changes of the inventory
          - ./scenarios/e2e/incidents -run TestRehearsalsAgree -rehearsal.seed=${{ github.run_id }} -rehearsal.seeds=60 # against real runs
          - ./scenarios/e2e/runbooks -v -run TestRunbookProperties -runbooks.seed=${{ github.run_id }} -runbooks.sample=0 # every variant of the example runbooks
          - ./scenarios/e2e/labs -run TestFaultsOverlap -overlap.seed=${{ github.run_id }} -overlap.pairs=100 # two faults on one host
          - ./scenarios/e2e/labs -run TestKnownEtcdBugs -etcd-bugs # docs/development/suites.md
          - ./scenarios/e2e/labs -run TestLayoutsHaveWhatTheManualSays -every-host # the table of layouts, in both labs
          - ./scenarios/e2e/containers -run TestReadOnlyCommands -every-pair # dry runs, on each mix of versions
          - ./cmd/targets -run TestKillCustom -both-sweeps # the tutorial's runbooks, killed at each step
          - ./cmd/targets -run 'EverySite|UnderPatroni' -every-site # the same, rehearsed on each layout and under Patroni
          - ./lab/embedded -run TestSurvivesKills -rounds=100 # labs, killed at any moment
          - ./sop/{internal/step,engine,procedure,status/diagnose} -exhaustive # every kill point, on fakes
          - ./sop/... ./lab/... -race # all under the race detector
          - ./sop/internal/fake/life -run 'TestLives|TestIncidents' -life.seed=${{ github.run_id }}0000 -life.seeds=2000 -life.incidents=3000 # lives and incidents, on fakes
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Test
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false go test ${{ matrix.test }} -count=1 -timeout=200m
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Fuzz
        run: .ci/fuzz 2m
      - name: Keep the failing inputs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz
          path: "**/testdata/fuzz/"
          if-no-files-found: ignore
  histories: # recovery under real Patroni, with fresh seeds
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Test
        run: >-
          sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false
          go test ./scenarios/runs/pghistory -v -count=1 -timeout=140m -run TestHistories
          -history.seed=${{ github.run_id }}00 -history.seeds=36 -history.keep="$PWD/histories"
      - name: Make the logs readable
        if: failure()
        run: sudo chmod -R a+rX histories || true
      - name: Keep the transcripts and logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: histories
          path: histories/
          if-no-files-found: ignore
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [gate, procedures, sweeps, scale, incidents, lives, rehearsals, postgres, hosts, runbooks, services, manual, labs, scenarios, suites, stories]
    runs-on: ubuntu-24.04
    timeout-minutes: 70
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - name: Check
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false .ci/run ${{ matrix.part }}
      - name: Make the run directories readable
        if: failure()
        run: sudo chmod -R a+rX .etcdrill || true
      - name: Keep the run directories
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: runs-${{ matrix.part }}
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
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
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
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - uses: ./.github/actions/scenarios
        with:
          scenarios: scenarios/examples/
          lab: ${{ matrix.lab }}
          artifact: examples
  tls: # the runbook of docs/tasks/turn-on-tls.md, under real Patroni
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"
          check-latest: true
      - uses: ./.github/actions/scenarios
        with:
          scenarios: scenarios/runbooks/tls.yml
          lab: container
          artifact: tls

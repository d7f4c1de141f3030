name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  play:
    strategy:
      fail-fast: false
      matrix:
        what:
          - "tool mage scenario:run nightly -junit=scenarios.xml"
          - "tool mage scenario:run nightly -lab=container -junit=scenarios.xml"
          - "tool mage scenario:run soak -walk=30m -junit=scenarios.xml"
          - "tool mage scenario:mutants"
          - "test ./lab/embedded -run TestSurvivesKills -rounds=100 -count=1 -timeout=100m" # labs, killed at any moment
          - "test ./sop -exhaustive -timeout=200m" # every kill point, on fakes
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
      - name: Play
        run: sudo env "PATH=$PATH" GOFLAGS=-buildvcs=false go ${{ matrix.what }}
      - name: Let the evidence be read
        if: always()
        run: sudo chmod -R a+rX .etcdrill scenarios.xml || true
      - name: Keep what was seen
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: nightly-${{ strategy.job-index }}
          path: |
            scenarios.xml
            .etcdrill/runs/
          include-hidden-files: true
          if-no-files-found: ignore

name: Nightly
on:
  schedule: [{cron: '17 2 * * *'}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        # tools/test.sh defines the parts. nightly-pods needs cgroup v1, which the hosted runners lack.
        part: [all, nightly-builds, nightly-simulator, nightly-planted, nightly-faults, nightly-upgrades, nightly-operations, nightly-clients, nightly-loads, nightly-soak]
    uses: ./.github/workflows/run.yml
    with:
      targets: test-${{ matrix.part }}
      artifact: ${{ matrix.part }}
      keep: |
        out/test
        out/simulate
        out/planted
        out/faults-*
        **/testdata/fuzz

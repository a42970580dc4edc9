name: Nightly
on:
  schedule: [{cron: '17 2 * * *'}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  nightly:
    uses: ./.github/workflows/run.yml
    with:
      targets: nightly
      keep: |
        out/simulate
        out/planted
        out/faults-*
        **/testdata/fuzz

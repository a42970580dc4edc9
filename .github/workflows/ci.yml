name: CI
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
jobs:
  ci:
    uses: ./.github/workflows/run.yml
    with: {keep: out/test}
  macos:
    # The README's commands, with the newest Go. The tests run the README's further examples.
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version: stable} # This puts $(go env GOPATH)/bin into PATH.
      - run: go install ./cmd/spoolraft
      - run: |
          spoolraft dev --nodes 3 --faults &
          curl --fail --silent --show-error --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:8082/readyz
          kill $!
          wait $!
      - run: make test

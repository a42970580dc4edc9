name: CI
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
jobs:
  ci:
    uses: ./.github/workflows/run.yml
    with: {keep: out/test}

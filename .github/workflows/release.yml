name: Release
on:
  push: {tags: ['v[0-9]+.[0-9]+.[0-9]+']}
permissions: {contents: read}
jobs:
  ci:
    uses: ./.github/workflows/run.yml
    with: {targets: test-all}
  build:
    needs: ci
    uses: ./.github/workflows/run.yml
    with:
      targets: release VERSION=${{ github.ref_name }}
      keep: dist
  draft:
    needs: build
    runs-on: ubuntu-latest
    permissions: {contents: write}
    steps:
      - uses: actions/download-artifact@v7
        with: {name: artifact}
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes 'See CHANGELOG.md.' ./*
        env:
          GH_TOKEN: ${{ github.token }}

name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: apt-get update && apt-get install --yes --no-install-recommends rpm
      - run: .ci/install-tool cargo-deb /usr/local
      - run: node/packaging/build-release
      - name: The tag names this version
        run: mv "target/hearten-${GITHUB_REF_NAME#v}" release
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: release/hearten*
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          merge-multiple: true
      - run: sha256sum -- hearten* >SHA256SUMS
      - name: Create a draft
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See node/book/changelog.md." hearten* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [lints, simulator, tests, fleet]
    env:
      HEARTEN_CACHE: /var/cache/hearten
      # Incremental builds would not fit into the hosted cache.
      CARGO_INCREMENTAL: 0
    # The hosts of the fleet are views of this system, so it must be Debian 12. They need namespaces, mounts and cgroups.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
      # The container's root is an overlay, and Linux refuses that as the upper layer of another one.
      volumes:
        - hearten-cache:/var/cache/hearten
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-node@v6
        with:
          node-version-file: tests/browser/package.json
      - uses: actions/cache@v5
        with:
          # An archive would lose the attributes of the layers of Debian 13.
          path: |
            /var/cache/hearten/checkout
            /var/cache/hearten/checkout.lock
            /var/cache/hearten/tools
            /var/cache/hearten/apt
            /var/cache/hearten/npm
            /var/cache/hearten/pip
            /usr/local/cargo/registry
          key: ${{ matrix.part }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/**') }}
          restore-keys: ${{ matrix.part }}-
      - run: .ci/run ${{ matrix.part }}

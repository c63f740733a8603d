# Runs the parts of the gate, .ci/run, as parallel jobs.
name: pull request

on:
  pull_request:
  push:
    branches: [main] # fills the caches that pull requests begin with

permissions:
  contents: read

concurrency:
  group: pull-request-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [lint, rules, test, race, faults, clients, compat]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        id: go
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # its one key would give all parts the cache of the part that ends first
      - uses: actions/setup-java@v5
        if: matrix.part == 'clients'
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
            ~/.m2
          key: ${{ matrix.part }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('**/go.sum', '**/pom.xml') }}
      - run: .ci/run ${{ matrix.part }}

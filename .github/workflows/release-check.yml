# Runs the parts of make release-check as parallel jobs: every week, on request, and for each release.
name: release check

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

# No job restores a cache, because a release depends on the result.
env:
  GO_RELEASE: 1.27.x
  HELM: helm.sh/helm/v4/cmd/helm@v4.2.0

jobs:
  # The Makefile has the only list of parts, so a new part needs no change here.
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: List the parts
        id: list
        run: |
          parts=$(make --silent release-parts | jq --compact-output --raw-input 'split(" ")')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  check:
    needs: list
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    env:
      PART: ${{ matrix.part }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_RELEASE }}
          check-latest: true
          cache: false
      - uses: actions/setup-java@v5
        if: matrix.part == 'conformance'
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven
        if: matrix.part == 'conformance'
        run: .ci/maven >>"$GITHUB_PATH"
      - name: Install the tools for packages
        if: matrix.part == 'reproducible' || matrix.part == 'package-test'
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends rpm faketime locales-all systemd-container
          GOBIN=$RUNNER_TEMP/bin go install "$HELM"
          echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
      - name: Check
        if: matrix.part != 'package-test'
        run: make "$PART"
      # Root's git would reject a checkout that another user owns.
      - name: Check as root
        if: matrix.part == 'package-test'
        run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo env "PATH=$PATH" make "$PART"
      - name: Keep the inputs that fail a fuzz target
        if: failure() && matrix.part == 'fuzz-long'
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
          retention-days: 30

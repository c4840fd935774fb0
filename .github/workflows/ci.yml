name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The suites are written for Debian 12. They create namespaces and mount file systems, for which /tmp must not be an overlay.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compat suite builds released versions
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: .ci/install-packages run
      - run: .ci/run
      - if: github.ref_type == 'tag'
        run: .ci/nightly simulation packaging

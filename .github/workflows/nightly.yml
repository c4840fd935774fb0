name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - id: list
        run: |
          parts=$(.ci/nightly --list)
          echo "parts=$parts" >>"$GITHUB_OUTPUT"
  test:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
        exclude:
          - part: ${{ vars.HAS_CGROUP_V1_RUNNER && 'none' || 'kubernetes' }}
    # The kubernetes suite needs cgroup v1, and so a self-hosted runner with this label.
    runs-on: ${{ matrix.part == 'kubernetes' && 'cgroup-v1' || 'ubuntu-24.04' }}
    timeout-minutes: 240
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp --cgroupns host
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.part == 'interop' && '3.14' || '3.15' }} # for chdb
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - if: matrix.part == 'interop'
        uses: dtolnay/rust-toolchain@stable
      - if: matrix.part == 'install' || matrix.part == 'kubernetes'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-root-path: /tmp/mamba
          environment-name: tools
          create-args: syft=1.44 kubernetes-helm=4.2 kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 coredns
      - run: .ci/install-packages nightly
      - run: PATH=$PATH:/tmp/mamba/envs/tools/bin .ci/nightly "$PART"
        env:
          PART: ${{ matrix.part }}

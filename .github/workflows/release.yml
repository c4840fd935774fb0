name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  release:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-root-path: /tmp/mamba
          environment-name: tools
          create-args: syft=1.44 kubernetes-helm=4.2
      - run: sudo .ci/install-packages release
      # Dependencies run their install scripts in a step without the key.
      - run: npm run setup
      - run: PATH=/tmp/mamba/envs/tools/bin:$PATH .ci/release "$GITHUB_REF_NAME"
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}

name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        steps: # LONG_STEPS of the Makefile
          - typecheck
          - tagged
          - faro
          - neovim
          - lint-heavy
          - race-rest
          - seeds-cluster
          - starvation
          - seeds-data
          - cortex
          - otelcol
          - debian
          - old-releases
          - latency
          - soak-slots
          - soak-inputs
          - soak
          - soak-kube
          - ageing
          - fuzz-1
          - fuzz-2
          - fuzz-3
    # The tests install Debian packages, create network namespaces and mount file
    # systems, so they run as root in a privileged container.
    container:
      image: debian:12
      options: --privileged --init
    env:
      CI: "true"
    steps:
      - name: Install Git
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The compatibility checks read the released commits.
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: .ci/install
      - uses: actions/setup-node@v7 # npm fetches Faro's SDK.
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - run: make long LONG_STEPS='${{ matrix.steps }}'

  # kind needs the runner's Docker, so this part runs outside a container. The runner has kind,
  # helm and kubectl.
  cluster:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      matrix:
        steps: # the rest of LONG_STEPS
          - cluster-test
    env:
      CI: "true"
      KUBECONFIG: /tmp/kind.conf
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade starts from a released commit.
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true
          cache-dependency-path: "**/go.sum"
      # Each log that is followed through the API takes an inotify instance.
      - run: sudo sysctl fs.inotify.max_user_instances=1024
      - run: kind create cluster --config e2e/cluster/kind.yaml
      - run: kubectl wait nodes --all --for=condition=Ready --timeout=5m
      - run: make ${{ matrix.steps }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: cluster-test
          path: .cache/cluster-test
          include-hidden-files: true

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false
      # The demo fails if it loses data, or misses or doubles a scrape.
      - run: make demo DEMO='--duration=60s --script=10s:add,25s:stop,35s:receiver,45s:receiver'

  vuln:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false
      - run: make vuln

# The caches hold compiled dependencies. Only main saves them, and pull requests start from those.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          cache-bin: false
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - run: cargo fetch --locked
      - run: make test
      # It downloads InfluxDB on Ubuntu, and runs without it on macOS.
      - run: make demo EXIT=1
  # What `make test-all` adds: each of its other parts must be named here. A job compiles the workspace
  # anew, so short parts share one.
  parts:
    name: ${{ matrix.parts }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { parts: lint docs, cache: lint, saves: true }
          - { parts: processes, cache: build, saves: true }
          - { parts: slow simulated comparison demo browser, cache: build, saves: false }
          - { parts: charts kubernetes images, cache: build, saves: false }
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          shared-key: debian-${{ matrix.cache }}
          cache-bin: false
          save-if: ${{ matrix.saves && github.ref == 'refs/heads/main' }}
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-version: 2.0.5-0
          init-shell: none
      - run: .github/debian.sh make test-all PART="${{ matrix.parts }}"
  static-arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          cache-bin: false
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - run: make programs
      - run: e2e/demo/demo.py --programs "target/$(release/target.sh)/release" --exit
  compose:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: docker compose up --detach
      - name: The status page shows an alert within two minutes
        run: timeout 120 sh -c 'until curl -sL http://localhost:9092/ | grep -q "has expired"; do sleep 1; done'
      - name: Three members are alive
        run: test "$(docker compose exec -T kapacitor-1 kapacitorctl member list | grep -c alive)" = 3
      - name: A second build compiles only what has changed
        run: |
          echo >>daemon/src/main.rs
          docker compose --progress plain build >"$RUNNER_TEMP/build" 2>&1
          test "$(grep -c Compiling "$RUNNER_TEMP/build")" = 1
      - if: failure()
        run: docker compose logs
  kind:
    runs-on: ubuntu-24.04 # it has kind, kubectl and Helm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: The first commands of the guide
        run: |
          awk '/^```/ { fences++; next } fences == 1' docs/kubernetes.md >"$RUNNER_TEMP/guide.sh"
          bash -ex "$RUNNER_TEMP/guide.sh"
      - name: Three members are alive
        run: |
          kubectl apply -f examples/minimal.yaml
          kubectl wait --for=condition=Ready kc/demo --timeout=5m
          test "$(kubectl exec demo-0 -- kapacitorctl member list | grep -c alive)" = 3
      - if: failure()
        run: kubectl describe kc,pods --all-namespaces
  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: .github/debian.sh make deny

name: Test
on:
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0 # the upgrade test needs the last tag
          persist-credentials: false
      - run: .github/debian.sh make test
  native:
    strategy:
      fail-fast: false
      matrix:
        system: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    env:
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: cargo build --locked
      - run: cargo test --locked --no-fail-fast
      - run: make demo EXIT=1
      - name: Run the demo with the static programs
        if: runner.os == 'Linux'
        run: |
          make programs
          e2e/demo/demo.py --programs "target/$(release/target.sh)/release" --exit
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
        run: test "$(kubectl exec demo-0 -- kapacitorctl member list | grep -c alive)" = 3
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

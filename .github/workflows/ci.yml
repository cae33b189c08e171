name: ci
on:
  push:
    branches: [main]
  pull_request:
jobs:
  # The parts of .ci/run. Those of one job share a build.
  checks:
    strategy:
      fail-fast: false
      matrix:
        parts: [script verify, gate clients systems, packages, api async-example platforms]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          # ci/api/check needs the last release, and `cargo install --git` a full clone.
          fetch-depth: 0
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cargo/registry
            target
          key: cargo-${{ runner.os }}-${{ matrix.parts }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml') }}
      # Ubuntu keeps network namespaces from programs that it does not know.
      - run: sudo sysctl -e -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: rustup target add aarch64-apple-darwin aarch64-unknown-linux-gnu
      - run: .ci/run ${{ matrix.parts }}
      - run: ci/platforms/check aarch64-unknown-linux-gnu
        if: contains(matrix.parts, 'platforms')
      - run: ci/release/try git
        if: contains(matrix.parts, 'packages')
  # The README's two commands, on machines that are set up no further than a reader's.
  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - run: cargo run --release -- run --target raft
      - run: cargo test --workspace
        if: ${{ !cancelled() }}
  # The build of a release takes a quarter of an hour, for which .ci/run has no room.
  archive-and-wheel:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - run: sudo sysctl -e -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: ci/release/build x86_64-unknown-linux-gnu
      - run: cargo build --locked
      - run: TESTIMONY=target/debug/testimony ci/release/try archive wheel
  container:
    strategy:
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: sudo sysctl -e -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: ci/release/try container

name: Gate
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true
env:
  # A test that is skipped for want of Kafka or another server fails.
  REQUIRE_SERVERS: "1"
jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # Tests mount file systems and make network namespaces.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/run
      - name: Repeat the gate's own tests with the release
        run: |
          make build
          MARTLET_BINARY="$PWD/.build/release/martlet" make test WITH_GATE=1 PARTS=gate
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results
          path: .build/test-results
          include-hidden-files: true

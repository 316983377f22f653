name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
env:
  # A test that is skipped for want of Kafka or another server fails.
  REQUIRE_SERVERS: "1"
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: swift:6.3-bookworm
      # Tests mount file systems and make network namespaces. podman needs the host's control groups, and a store that is no overlay.
      options: --privileged --init --cgroupns host --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - name: Check that the tag is the highest one, and has its section in the changelog
        run: |
          test "v$(packaging/version)" = "$GITHUB_REF_NAME"
          mkdir -p .build
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { own = $2 == version; next } own' CHANGELOG.md > .build/notes.md
          test -s .build/notes.md
      - run: .ci/run
      - name: Make the release's files, and test them
        run: make nightly PARTS='containers packaging'
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            .build/dist
            .build/notes.md
          include-hidden-files: true
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results
          path: .build/test-results
          include-hidden-files: true

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --notes-file notes.md dist/*

# packaging/README.md explains the variables and secrets, and what to do when a job fails.
name: Release
on:
  push:
    tags:
      - "v[0-9]+.[0-9]+.[0-9]+"
      - "v[0-9]+.[0-9]+.[0-9]+-alpha.[0-9]+"
      - "v[0-9]+.[0-9]+.[0-9]+-beta.[0-9]+"
      - "v[0-9]+.[0-9]+.[0-9]+-rc.[0-9]+"
permissions:
  contents: read
env:
  # A test that is skipped for want of Kafka or another server fails.
  REQUIRE_SERVERS: "1"
  RELEASE_IMAGE: ${{ vars.RELEASE_IMAGE }}
  RELEASE_CHARTS: ${{ vars.RELEASE_CHARTS }}
  RELEASE_WHEEL_UPLOAD: ${{ vars.RELEASE_WHEEL_UPLOAD }}
  RELEASE_WHEEL_INDEX: ${{ vars.RELEASE_WHEEL_INDEX }}
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Check the variables and secrets
        env:
          RELEASE_IMAGE_LOGIN: ${{ secrets.RELEASE_IMAGE_LOGIN }}
          RELEASE_CHARTS_LOGIN: ${{ secrets.RELEASE_CHARTS_LOGIN }}
          RELEASE_WHEEL_LOGIN: ${{ secrets.RELEASE_WHEEL_LOGIN }}
        run: packaging/release.py check
      - name: Check that the tag is the highest one of its commit
        run: test "v$(packaging/version)" = "$GITHUB_REF_NAME"
      - name: Check that the changelog has notes for the release
        run: packaging/release.py notes "${GITHUB_REF_NAME#v}"

  build:
    needs: check
    strategy:
      fail-fast: false
      matrix:
        include:
          - {machine: x86_64, runner: ubuntu-24.04}
          - {machine: aarch64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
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
      - uses: azure/setup-helm@v4
      - run: .ci/run
      - name: Test the release, make and test its files, and rehearse their publishing
        run: make nightly PARTS='release containers packaging'
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.machine }}
          path: .build/dist
          include-hidden-files: true
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results-${{ matrix.machine }}
          path: .build/test-results
          include-hidden-files: true

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: swift:6.3-bookworm
    permissions:
      contents: write
    # Two releases at once could both find that they are the highest, and leave `latest` at the lower one.
    concurrency: publish
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make publishing-tools
      - uses: actions/download-artifact@v4
        with:
          pattern: dist-*
          path: .build
      - name: Publish the images, the chart and the wheels
        env:
          RELEASE_IMAGE_LOGIN: ${{ secrets.RELEASE_IMAGE_LOGIN }}
          RELEASE_CHARTS_LOGIN: ${{ secrets.RELEASE_CHARTS_LOGIN }}
          RELEASE_WHEEL_LOGIN: ${{ secrets.RELEASE_WHEEL_LOGIN }}
        run: |
          PATH=$PWD/.build/publishing/bin:$PATH
          packaging/release.py publish "${GITHUB_REF_NAME#v}" .build/files .build/dist-x86_64 .build/dist-aarch64
      - name: Attach the files to a GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}
          IS_PRE_RELEASE: ${{ contains(github.ref_name, '-') }}
        # The release is a draft until it has all files, so a repeated job completes a draft and only compares a published one.
        run: |
          packaging/release.py notes "${TAG#v}" > .build/notes.md
          if ! gh release view "$TAG" > /dev/null; then
            gh release create "$TAG" --draft --verify-tag --prerelease="$IS_PRE_RELEASE" --notes-file .build/notes.md
          fi
          if [ "$(gh release view "$TAG" --json isDraft --jq .isDraft)" = true ]; then
            gh release upload "$TAG" --clobber .build/files/*
            gh release edit "$TAG" --draft=false
          fi
          gh release download "$TAG" --pattern SHA256SUMS --dir .build/attached
          diff .build/attached/SHA256SUMS .build/files/SHA256SUMS

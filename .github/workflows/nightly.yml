name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  # A test that is skipped for want of Kafka or another server fails.
  REQUIRE_SERVERS: "1"
jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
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
      - run: make nightly
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results
          path: .build/test-results
          include-hidden-files: true

  # SECURITY.md relies on this job.
  libraries:
    runs-on: ubuntu-24.04
    container: swift:6.3-bookworm
    permissions:
      contents: read
      issues: write
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/prepare
      - name: Open an issue if Debian has updated a library of the latest release
        env:
          GH_TOKEN: ${{ github.token }}
          TITLE: The latest release has outdated libraries
        run: |
          releases=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1)
          [ -n "$releases" ] || exit 0
          gh release download --pattern '*-x86_64.cdx.json'
          packaging/components.py outdated ./*.cdx.json 2> updates.txt && exit 0
          cat updates.txt
          gh issue list --search "$TITLE in:title" | grep -q . || gh issue create --title "$TITLE" --body-file updates.txt
          exit 1

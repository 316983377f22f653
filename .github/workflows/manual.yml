# Publishes the manual on GitHub Pages. Tools/Manual/README.md says what the repository's settings need.
name: Manual
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
concurrency: manual
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: swift:6.3-bookworm
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - id: pages
        uses: actions/configure-pages@v5
      - run: make client-docs
      - run: make docs
        env:
          MANUAL_URL: ${{ steps.pages.outputs.base_url }}/
          MANUAL_SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.sha }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: .build/manual

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v4

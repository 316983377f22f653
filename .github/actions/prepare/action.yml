name: Prepare
description: Gives Swift's Debian container its security updates, micromamba, and make, which installs the rest.
runs:
  using: composite
  steps:
    - shell: bash
      env:
        DEBIAN_FRONTEND: noninteractive
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -q
        apt-get upgrade -y -q
        apt-get install -y -q --no-install-recommends make curl python3 gh
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none

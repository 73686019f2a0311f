name: Release tools
description: Puts npm and the tools of scripts/release/environment.yml on the PATH

runs:
  using: composite
  steps:
    # Trusted publishing needs npm 11.5.1 or later.
    - uses: actions/setup-node@v4
      with:
        node-version: "24"
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: |
        micromamba create --quiet --yes --prefix "$RUNNER_TEMP/tools" --file scripts/release/environment.yml
        echo "$RUNNER_TEMP/tools/bin" >> "$GITHUB_PATH"

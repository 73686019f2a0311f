name: Release tools
description: Puts the tools of scripts/release/environment.yml on the PATH

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: |
        micromamba create --quiet --yes --prefix "$RUNNER_TEMP/tools" --file scripts/release/environment.yml
        echo "$RUNNER_TEMP/tools/bin" >> "$GITHUB_PATH"

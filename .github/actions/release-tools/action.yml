name: Release tools
description: Puts npm and the tools of scripts/release/environment.yml on the PATH

inputs:
  targets:
    description: The output of scripts/release/plan.sh. If it is npm, the other tools are left out.
    required: true

runs:
  using: composite
  steps:
    # Trusted publishing needs npm 11.5.1 or later.
    - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
      with:
        node-version: "26"
    - if: inputs.targets != 'npm'
      uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
    - if: inputs.targets != 'npm'
      shell: bash
      run: |
        micromamba create --quiet --yes --prefix "$RUNNER_TEMP/tools" --file scripts/release/environment.yml
        echo "$RUNNER_TEMP/tools/bin" >> "$GITHUB_PATH"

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
    - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
      with:
        node-version: "24"
    - if: inputs.targets != 'npm'
      uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - if: inputs.targets != 'npm'
      shell: bash
      run: |
        micromamba create --quiet --yes --prefix "$RUNNER_TEMP/tools" --file scripts/release/environment.yml
        echo "$RUNNER_TEMP/tools/bin" >> "$GITHUB_PATH"

name: Nightly

on:
  schedule:
    - cron: "0 2 * * *"
  workflow_dispatch:
    inputs:
      jobs:
        description: The jobs or checks to run, separated by spaces (default is all)

permissions:
  contents: read

jobs:
  # The jobs are defined in test/tiers/jobs.ts.
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: "20"
          cache: npm
      - run: npm ci --ignore-scripts
      - id: list
        env:
          JOBS: ${{ inputs.jobs }}
        run: |
          read -ra names <<< "$JOBS"
          jobs=$(npm run --silent test:nightly -- --matrix "${names[@]}")
          echo "jobs=$jobs" >> "$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.job }}
    needs: list
    runs-on: ubuntu-latest
    # The runner stops a job after 120 minutes. The rest is for the installation and the upload.
    timeout-minutes: 130
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.jobs) }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: ./.github/actions/toolchains
        with:
          names: ${{ toJSON(matrix.toolchains) }}
      - run: npm ci
      - env:
          CHECKS: ${{ matrix.checks }}
          HOLDFAST_BUILT: "1"
        run: |
          read -ra checks <<< "$CHECKS"
          ${AS_ROOT:+sudo --preserve-env env "PATH=$PATH"} npm run test:nightly -- "${checks[@]}"
      - if: always()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.job }}
          path: test-results

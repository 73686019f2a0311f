name: Nightly and weekly

on:
  schedule:
    - cron: "0 2 * * *"
    - cron: "0 6 * * 6"
  workflow_dispatch:
    inputs:
      tier:
        description: The tier to run
        type: choice
        options: [nightly, weekly]
      jobs:
        description: The jobs or checks to run, separated by spaces (default is all)

permissions:
  contents: read

env:
  HOLDFAST_INSTALL: "1"
  TIER: ${{ inputs.tier || (github.event.schedule == '0 6 * * 6' && 'weekly' || 'nightly') }}

jobs:
  # The jobs are defined in test/tiers/jobs.ts.
  list:
    runs-on: ubuntu-24.04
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
          jobs=$(npm run --silent "test:$TIER" -- --matrix "${names[@]}")
          echo "jobs=$jobs" >> "$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.job }}
    needs: list
    runs-on: ubuntu-24.04
    # The runner stops a job after 300 minutes. The rest is for the installation and the upload.
    timeout-minutes: 320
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
        # The sudo of newer Ubuntu releases keeps only the variables that are named.
        run: |
          read -ra checks <<< "$CHECKS"
          kept=CI,HOLDFAST_BUILT,HOLDFAST_INSTALL,JAVA_HOME
          ${AS_ROOT:+sudo "--preserve-env=$kept" env "PATH=$PATH"} npm run "test:$TIER" -- "${checks[@]}"
      - if: always()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.job }}
          path: test-results

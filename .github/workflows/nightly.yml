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
    runs-on: ubuntu-26.04
    timeout-minutes: 10
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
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
    runs-on: ubuntu-26.04
    # The runner stops a job after 300 minutes. The rest is for the installation and the upload.
    timeout-minutes: 320
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.jobs) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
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
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.job }}
          path: test-results

name: Advisories

# Looks up the packages that Holdfast ships in the OSV database. It scans the SBOM, which lists exactly those.
# OSV does not cover Node itself.
on:
  schedule:
    - cron: "0 5 * * *"
  pull_request:
    paths: [package-lock.json, .github/workflows/advisories.yml]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  scan:
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
      - run: npm ci
      - run: npm run artifacts -- sbom
      - run: micromamba create --quiet --yes --prefix "$RUNNER_TEMP/osv" --channel conda-forge osv-scanner=2.2.2
      - run: |
          "$RUNNER_TEMP/osv/bin/osv-scanner" scan source --lockfile artifacts/*.cdx.json

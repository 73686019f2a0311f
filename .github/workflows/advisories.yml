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
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: "24"
      - uses: mamba-org/setup-micromamba@v2
      - run: npm ci
      - run: npm run artifacts -- sbom
      - run: micromamba create --quiet --yes --prefix "$RUNNER_TEMP/osv" --channel conda-forge osv-scanner=2.2.2
      - run: |
          "$RUNNER_TEMP/osv/bin/osv-scanner" scan source --lockfile artifacts/*.cdx.json

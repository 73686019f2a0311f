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
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: "24"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: npm ci
      - run: npm run artifacts -- sbom
      - run: micromamba create --quiet --yes --prefix "$RUNNER_TEMP/osv" --channel conda-forge osv-scanner=2.2.2
      - run: |
          "$RUNNER_TEMP/osv/bin/osv-scanner" scan source --lockfile artifacts/*.cdx.json

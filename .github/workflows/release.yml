name: Release

# See RELEASING.md. A manual run is the trial: it tests and builds. A tag publishes the files that its commit's trial built.
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

env:
  HOLDFAST_INSTALL: "1"

jobs:
  check:
    runs-on: ubuntu-26.04
    timeout-minutes: 10
    outputs:
      targets: ${{ steps.plan.outputs.targets }}
      artifacts: ${{ steps.plan.outputs.artifacts }}
      platforms: ${{ steps.plan.outputs.platforms }}
      rehearsal: ${{ steps.plan.outputs.rehearsal }}
      toolchains: ${{ steps.plan.outputs.toolchains }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: plan
        run: bash scripts/release/plan.sh >> "$GITHUB_OUTPUT"
        env: &owner
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          RELEASE_ON_GITHUB: ${{ vars.RELEASE_ON_GITHUB }}
          PYPI_TOKEN: ${{ secrets.PYPI_TOKEN }}
          MAVEN_PORTAL_URL: ${{ vars.MAVEN_PORTAL_URL }}
          MAVEN_NAMESPACE: ${{ vars.MAVEN_NAMESPACE }}
          MAVEN_DEVELOPER: ${{ vars.MAVEN_DEVELOPER }}
          MAVEN_USERNAME: ${{ secrets.MAVEN_USERNAME }}
          MAVEN_PASSWORD: ${{ secrets.MAVEN_PASSWORD }}
          GPG_PRIVATE_KEY: ${{ secrets.GPG_PRIVATE_KEY }}
          GPG_PASSPHRASE: ${{ secrets.GPG_PASSPHRASE }}
          OCI_NAMESPACE: ${{ vars.OCI_NAMESPACE }}
          OCI_USERNAME: ${{ vars.OCI_USERNAME }}
          OCI_PASSWORD: ${{ secrets.OCI_PASSWORD }}
      - uses: ./.github/actions/release-tools
        with:
          targets: ${{ steps.plan.outputs.targets }}
      - run: bash scripts/release/check.sh "$TAG"
        env: *owner

  tests:
    if: github.event_name == 'workflow_dispatch'
    needs: check
    uses: ./.github/workflows/ci.yml

  advisories:
    if: github.event_name == 'workflow_dispatch'
    uses: ./.github/workflows/advisories.yml

  build:
    name: ${{ matrix.platform }}
    if: github.event_name == 'workflow_dispatch'
    needs: check
    continue-on-error: ${{ !matrix.required }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.check.outputs.platforms) }}
    env:
      HOLDFAST_ARTIFACTS: artifacts/${{ matrix.platform }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The artifacts carry this Node, so it must be an LTS release that still gets security fixes.
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
          check-latest: true
      - if: needs.check.outputs.artifacts == 'all'
        uses: ./.github/actions/java
      - if: needs.check.outputs.artifacts == 'all'
        uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - if: needs.check.outputs.artifacts == 'all'
        uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false
      - run: npm ci
      # npm rejects a trusted publisher's package unless it names this repository. The README's relative links need it too.
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - if: needs.check.outputs.artifacts == 'npm'
        run: npm run artifacts -- npm --out "$HOLDFAST_ARTIFACTS"
      - if: needs.check.outputs.artifacts == 'all'
        run: npm run artifacts -- --out "$HOLDFAST_ARTIFACTS"
      - name: Test the artifacts as a user without Node
        if: needs.check.outputs.artifacts == 'all'
        # Ends a hang before the job's timeout, which would cancel the trial.
        timeout-minutes: 40
        env:
          HOLDFAST_BUILT: "1"
        run: npx vitest run --project artifacts
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: platform-${{ matrix.platform }}
          path: artifacts
          if-no-files-found: error
          overwrite: true

  rehearsal:
    needs: [check, build]
    runs-on: ubuntu-26.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/toolchains
        with:
          names: ${{ needs.check.outputs.toolchains }}
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: platform-linux-x64
          path: artifacts
      - run: npm ci
      - run: npx vitest run --project "$PROJECT"
        env:
          PROJECT: ${{ needs.check.outputs.rehearsal }}
          HOLDFAST_ARTIFACTS: artifacts/linux-x64
          HOLDFAST_BUILT: "1"

  prepare:
    needs: [check, tests, advisories, rehearsal]
    runs-on: ubuntu-26.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/release-tools
        with:
          targets: ${{ needs.check.outputs.targets }}
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: platform-*
          # Each upload has its platform's directory. The action creates none for a single match.
          merge-multiple: true
          path: artifacts
      # linux-x64 comes last, so its npm package and JUnit extension are published: the ones that were rehearsed.
      - run: bash scripts/release/prepare.sh release artifacts/*
        env: *owner
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: release
          path: release
          overwrite: true

  publish:
    if: github.event_name == 'push'
    needs: check
    runs-on: ubuntu-26.04
    timeout-minutes: 120
    permissions:
      actions: read # For the trial's files
      contents: write # For the release on GitHub
      id-token: write # For npm's trusted publishing
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/release-tools
        with:
          targets: ${{ needs.check.outputs.targets }}
      - run: bash scripts/release/download-trial.sh release
        env: *owner
      - run: bash scripts/release/publish.sh release
        env: *owner

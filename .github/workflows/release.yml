name: Release

# See RELEASING.md. A tag publishes everything. A manual run does all but publish.
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/release-tools
      - run: bash scripts/release/check.sh "$TAG"
        env: &owner
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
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

  tests:
    needs: check
    uses: ./.github/workflows/ci.yml

  advisories:
    uses: ./.github/workflows/advisories.yml

  # A platform is released only if its artifacts pass their tests on it. Only a required platform stops the release.
  build:
    name: ${{ matrix.platform }}
    needs: check
    continue-on-error: ${{ !matrix.required }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04, required: true }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
          - { platform: darwin-x64, runner: macos-15-intel }
          - { platform: darwin-arm64, runner: macos-15 }
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # The artifacts carry this Node, so it must be an LTS release that still gets security fixes.
      - uses: actions/setup-node@v4
        with:
          node-version: "24"
          check-latest: true
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/setup-python@v5
        with:
          python-version: "3.12"
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - run: npm ci
      # npm resolves the README's relative links against this address.
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm run artifacts
      - name: Test the artifacts as a user without Node
        # Ends a hang before the job's timeout, which would cancel the release.
        timeout-minutes: 40
        env:
          HOLDFAST_ARTIFACTS: artifacts
          HOLDFAST_BUILT: "1"
        run: npx vitest run --project artifacts
      - uses: actions/upload-artifact@v4
        with:
          name: platform-${{ matrix.platform }}
          path: artifacts
          if-no-files-found: error
          overwrite: true

  rehearsal:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/toolchains
        with:
          names: '["docker","kafka","micromamba","mounts"]'
      - uses: actions/download-artifact@v4
        with:
          name: platform-linux-x64
          path: artifacts
      - run: npm ci
      - run: npm run test:nightly -- rehearsal
        env:
          HOLDFAST_ARTIFACTS: artifacts
          HOLDFAST_BUILT: "1"

  publish:
    needs: [tests, advisories, rehearsal]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      id-token: write # For npm's trusted publishing
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/release-tools
      - uses: actions/download-artifact@v4
        with:
          pattern: platform-*
          path: platforms
      # linux-x64 comes last, so its npm package and JUnit extension are published: the ones that were rehearsed.
      - run: bash scripts/release/prepare.sh release platforms/*
        env: *owner
      # Maven Central is the strictest, so it goes first. The release on GitHub announces what the registries have.
      - if: github.event_name == 'push'
        run: bash scripts/release/publish.sh release maven pypi npm image chart github action
        env: *owner

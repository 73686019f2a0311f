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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      # The artifacts carry this Node, so it must be an LTS release that still gets security fixes.
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: "24"
          check-latest: true
      - uses: actions/setup-java@cf277c60eb25467037889841efdb72551f06f6c3 # v4.9.1
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/setup-python@a26af69be951a213d495a4c3e4e4022e16d87065 # v5.6.0
        with:
          python-version: "3.12"
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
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
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: ./.github/actions/toolchains
        with:
          names: '["docker","kafka","micromamba","mounts"]'
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: ./.github/actions/release-tools
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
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

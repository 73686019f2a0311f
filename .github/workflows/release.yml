name: Release

# Collects the artifacts of all platforms in a draft release. It publishes to no registry.
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    name: ${{ matrix.platform }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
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
      - name: Check that the tag names the version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - run: npm ci
      - run: npm run artifacts
      - name: Test the artifacts as a user without Node
        env:
          HOLDFAST_ARTIFACTS: artifacts
          HOLDFAST_BUILT: "1"
        run: npx vitest run --project artifacts
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.platform }}
          path: artifacts
          if-no-files-found: error

  advisories:
    uses: ./.github/workflows/advisories.yml

  draft:
    needs: [build, advisories]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          sparse-checkout: .github
      - uses: actions/download-artifact@v4
        with:
          path: platforms
      # Every platform builds the files that have no platform in their name. Those of linux-x64, the last, are kept.
      - name: Collect the files
        run: |
          mkdir release
          for platform in platforms/*; do
            (cd "$platform" && sha256sum --check --quiet SHA256SUMS && rm SHA256SUMS)
            cp -R "$platform/." release
          done
          version=$(jq -r .version package.json)
          echo "VERSION=$version" >> "$GITHUB_ENV"
          cd release
          tar -czf "holdfast-$version-maven.tar.gz" --remove-files maven
          sha256sum -- holdfast* > SHA256SUMS
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "v$VERSION" release/* --draft --target "$GITHUB_SHA" --title "Holdfast $VERSION" --generate-notes

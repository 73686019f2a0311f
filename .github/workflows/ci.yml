name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  HOLDFAST_INSTALL: "1"

jobs:
  # What a contributor runs, on the Node that the image carries and on the current LTS. `.ci/run` runs it on Node 20.19.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    strategy:
      matrix:
        node: ["24", "lts/*"]
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm test

  # Kills, pauses and disconnects the containers of docker/compose.yaml during writes.
  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: ./.github/actions/toolchains
        with:
          names: '["docker","kafka"]'
      - run: npm ci
      - run: npm run test:docker
        env:
          HOLDFAST_BUILT: "1"

  # `.ci/run` starts its checks on Node 24, whichever version the runner has.
  commit:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: ./.github/actions/toolchains
        with:
          names: '["chromium","go","kafka"]'
      - run: .ci/run
      - if: failure() || cancelled()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: commit
          path: test-results

  # The suites that need neither Linux nor other toolchains. A release does not wait for them: it tests each platform's
  # artifacts, and leaves out a platform that fails.
  macos:
    if: github.workflow != 'Release'
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: "lts/*"
          cache: npm
      - run: npm ci
      - run: npm test
      - if: ${{ !cancelled() }}
        env:
          HOLDFAST_BUILT: "1"
        # The excluded files inspect the brokers through /proc.
        run: >-
          npx vitest run --project kit --project run
          --exclude 'test/e2e/kit/{cli-programs,lifecycle,plain-broker,security}.test.ts'

  # The action as a user's workflow calls it, which builds it from its checkout.
  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
      - uses: actions/setup-python@a26af69be951a213d495a4c3e4e4022e16d87065 # v5.6.0
        with:
          python-version: "3.12"
      - run: pip install --requirement test/e2e/artifacts/producer/requirements.txt
      - uses: ./
        with:
          working-directory: test/e2e/artifacts/producer
          args: run --feed stdin --expect topic:orders -- python producer.py all

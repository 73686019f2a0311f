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
  # What a contributor runs.
  test:
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
          cache: npm
      - run: npm ci
      - run: npm test

  # Kills, pauses and disconnects the containers of docker/compose.yaml during writes.
  docker:
    runs-on: ubuntu-26.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/toolchains
        with:
          names: '["docker","kafka"]'
      - run: npm ci
      - run: npm run test:docker
        env:
          HOLDFAST_BUILT: "1"

  commit:
    runs-on: ubuntu-26.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/toolchains
        with:
          names: '["chromium","go","kafka"]'
      - run: .ci/run
      - if: failure() || cancelled()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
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
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: "26"
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: pip install --requirement test/e2e/artifacts/producer/requirements.txt
      - uses: ./
        with:
          working-directory: test/e2e/artifacts/producer
          args: run --feed stdin --expect topic:orders -- python producer.py all

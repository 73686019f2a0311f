name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # What a contributor runs, on the oldest supported Node and on the current LTS.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    strategy:
      matrix:
        node: ["20.19", "lts/*"]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm test

  # .ci/run for each change; the nightly tier on the schedule or on demand.
  suites:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 2 # The rolling upgrade test builds the previous commit.
      - uses: actions/setup-node@v4
        with:
          node-version: "20"
          cache: npm
      - name: Install the system packages that the suites can only install as root
        run: sudo apt-get update && sudo apt-get install -y kcat librdkafka-dev
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: npm run test:nightly

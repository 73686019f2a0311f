name: Toolchains
description: Provides Node, Python and the toolchains that test/tiers/checks.ts names

inputs:
  names:
    description: The toolchains, as a JSON array
    required: true

# The suites install everything that does not need root, such as Kafka's jars and the Python clients.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
      with:
        node-version: "20"
        cache: npm
    # The `npm pack` of Node 20's npm 10 ignores --ignore-scripts, and so rebuilds dist while other suites use it.
    - shell: bash
      run: npm install --global npm@11
    # The pinned Python clients have no wheels for the newest releases of Python.
    - uses: actions/setup-python@a26af69be951a213d495a4c3e4e4022e16d87065 # v5.6.0
      with:
        python-version: "3.11"
    - if: contains(fromJSON(inputs.names), 'kafka')
      uses: actions/setup-java@cf277c60eb25467037889841efdb72551f06f6c3 # v4.9.1
      with:
        distribution: temurin
        java-version: "17"
    - if: contains(fromJSON(inputs.names), 'kafka')
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y kcat libzstd-dev maven zlib1g-dev
    - if: contains(fromJSON(inputs.names), 'go')
      uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
      with:
        go-version: stable
        cache-dependency-path: test/compat/*/go.sum
    - if: contains(fromJSON(inputs.names), 'chromium')
      shell: bash
      run: google-chrome --version && echo "HOLDFAST_CHROMIUM=$(command -v google-chrome)" >> "$GITHUB_ENV"
    - if: contains(fromJSON(inputs.names), 'docker')
      shell: bash
      run: docker info && docker compose version
    - if: contains(fromJSON(inputs.names), 'kubernetes')
      uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - if: contains(fromJSON(inputs.names), 'micromamba')
      uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    # The suite downloads the package, for which the package lists must be current.
    - if: contains(fromJSON(inputs.names), 'prometheus')
      shell: bash
      run: sudo apt-get update
    - if: contains(fromJSON(inputs.names), 'qemu')
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y --no-install-recommends qemu-user libstdc++6-arm64-cross
    # The tests start servers of their own. The runner's image has PostgreSQL.
    - if: contains(fromJSON(inputs.names), 'redis')
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y redis-server && sudo systemctl stop redis-server
    # Ubuntu forbids the user namespace in which the tests mount a small tmpfs, or leave the network.
    - if: contains(fromJSON(inputs.names), 'mounts')
      shell: bash
      run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
    - if: contains(fromJSON(inputs.names), 'root')
      shell: bash
      run: echo "AS_ROOT=true" >> "$GITHUB_ENV"

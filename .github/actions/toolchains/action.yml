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
    - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
      with:
        node-version: "26"
        cache: npm
    - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
      with:
        python-version: "3.15"
    - if: contains(fromJSON(inputs.names), 'kafka')
      uses: ./.github/actions/java
    - if: contains(fromJSON(inputs.names), 'kafka')
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y kcat libzstd-dev zlib1g-dev
    - if: contains(fromJSON(inputs.names), 'go')
      uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
      with:
        go-version: "1.27"
        cache-dependency-path: test/compat/*/go.sum
    - if: contains(fromJSON(inputs.names), 'chromium')
      shell: bash
      run: google-chrome --version && echo "HOLDFAST_CHROMIUM=$(command -v google-chrome)" >> "$GITHUB_ENV"
    - if: contains(fromJSON(inputs.names), 'docker')
      shell: bash
      run: docker info && docker compose version
    - if: contains(fromJSON(inputs.names), 'kubernetes')
      uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
    - if: contains(fromJSON(inputs.names), 'micromamba')
      uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
    # The suite downloads the package, for which the package lists must be current.
    - if: contains(fromJSON(inputs.names), 'prometheus')
      shell: bash
      run: sudo apt-get update
    - if: contains(fromJSON(inputs.names), 'qemu')
      shell: bash
      run: sudo apt-get update && sudo apt-get install -y --no-install-recommends qemu-user libatomic1-arm64-cross libstdc++6-arm64-cross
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

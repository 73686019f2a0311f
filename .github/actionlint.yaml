# GitHub hosts this runner, but actionlint 1.7.12 does not know it yet.
self-hosted-runner:
  labels: [ubuntu-26.04]

# Updates what Holdfast ships and the examples that users copy. The clients and brokers under test/ stay pinned,
# because published comparisons name their versions.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /examples/*]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: build, include: scope }
    groups:
      npm: { update-types: [minor, patch] }
    ignore:
      # The name belongs to an unrelated package on npm.
      - dependency-name: holdfast
      # The types follow the oldest supported Node.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: pip
    directories: [/packages/python, /examples/*]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: build, include: scope }
    groups:
      pip: { update-types: [minor, patch] }
    ignore:
      - dependency-name: holdfast-kafka

  - package-ecosystem: maven
    directories: [/packages/java, /examples/*]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: build, include: scope }
    groups:
      maven: { update-types: [minor, patch] }
    ignore:
      - dependency-name: "dev.holdfast:*"

  - package-ecosystem: gomod
    directories: [/examples/*]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: build, include: scope }
    groups:
      go: { update-types: [minor, patch] }

  - package-ecosystem: docker
    directories: [/docker, /examples/**]
    schedule: { interval: weekly }
    commit-message: { prefix: build, include: scope }

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: { interval: weekly }
    commit-message: { prefix: ci, include: scope }
    groups:
      actions: { patterns: ["*"] }

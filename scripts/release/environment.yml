# The publishing tools, for the release workflow and its rehearsal.
name: release
channels: [conda-forge]
dependencies:
  - kubernetes-helm=4.2.0
  - pip
  - skopeo=1.22.0
  - pip:
      - twine==7.0.0

# The publishing tools, for the release workflow and its rehearsal.
name: release
channels: [conda-forge]
dependencies:
  - kubernetes-helm=4.2.0
  - pip
  # From 1.23, skopeo rejects the format of /etc/containers/registries.conf on GitHub's ubuntu-24.04.
  - skopeo=1.22.0
  - pip:
      - twine==7.0.0

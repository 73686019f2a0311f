#!/usr/bin/env bash
# plan.sh prints what the trial must build and rehearse for the configured targets, as the outputs of a workflow step.
source scripts/release/common.sh

# A platform is released only if its artifacts pass their tests on it. Only a required platform stops the release.
platforms='[
  { "platform": "linux-x64", "runner": "ubuntu-26.04", "required": true },
  { "platform": "linux-arm64", "runner": "ubuntu-26.04-arm" },
  { "platform": "darwin-x64", "runner": "macos-26-intel" },
  { "platform": "darwin-arm64", "runner": "macos-26" }
]'

echo "targets=${targets[*]}"
if [[ ${targets[*]} == npm || ${targets[*]} == "npm image" ]]; then
  # The npm package is the same for all platforms, and prepare.sh builds the image from the sources.
  echo "artifacts=npm"
  echo "platforms=$(jq --compact-output '.[:1]' <<< "$platforms")"
  echo "rehearsal=rehearsal-npm"
  echo 'toolchains=["mounts"]'
else
  echo "artifacts=all"
  echo "platforms=$(jq --compact-output . <<< "$platforms")"
  echo "rehearsal=rehearsal"
  echo 'toolchains=["docker","kafka","micromamba","mounts"]'
fi

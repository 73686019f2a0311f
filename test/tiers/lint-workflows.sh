#!/usr/bin/env bash
# Checks the GitHub workflows with actionlint, and the scripts that users and releases run with shellcheck. Installs both from
# conda-forge.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=(actionlint=1.7.12 shellcheck=0.11.0)
prefix=${CACHE:-$HOME/.cache/holdfast-peers}/workflow-linters
[ -x "$prefix/bin/actionlint" ] || micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "${tools[@]}"
PATH=$prefix/bin:$PATH
actionlint
shellcheck scripts/action.sh scripts/artifacts/launcher.sh scripts/release/*.sh test/e2e/rehearsal/bin/gh
echo "actionlint and shellcheck found no problem"

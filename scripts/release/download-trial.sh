#!/usr/bin/env bash
# download-trial.sh RELEASE creates the directory RELEASE, with the output of prepare.sh in this commit's latest passed trial.
source scripts/release/common.sh

commit=$(git rev-parse HEAD)
trial=$(gh run list --workflow release.yml --event workflow_dispatch --commit "$commit" --status success --json databaseId |
  jq '.[0].databaseId // empty')
[ -n "$trial" ] || fail "No trial has passed at commit $commit. Start the workflow by hand on the tag, and then re-run this job."
gh run download "$trial" --name release --dir "$1"

#!/bin/bash
# Prints a folder's report and files as one GitHub issue. With --file, files that issue.
set -euo pipefail
cd "${1:?Usage: issue.sh FOLDER [--file]}"
title=$(sed -n '1s/^# //p' README.md)
repository=$(grep -Eo 'github\.com/[^/]+/[^/]+/issues' README.md | sed -n '1s|/issues$||p')

body() {
  sed '1,2d; /^- Tracker: /d' README.md
  printf '\n## Files\n'
  git ls-files ':!README.md' | while read -r file; do
    printf '\n<details><summary>%s</summary>\n\n```%s\n%s\n```\n\n</details>\n' "$file" "${file##*.}" "$(cat "$file")"
  done
}

if [ "${2:-}" = --file ]; then
  body | gh issue create --repo "$repository" --title "$title" --body-file -
else
  printf 'Repository: %s\nTitle: %s\n\n' "$repository" "$title"
  body
fi

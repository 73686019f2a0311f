#!/usr/bin/env bash
# The GitHub Action, whose inputs and outputs action.yml describes. It must work with macOS's bash 3.2.
set -euo pipefail

scratch=$(mktemp -d "$RUNNER_TEMP/holdfast.XXXXXX")

# Ends the action without a report. The message goes into the summary, so it must not quote an input.
broken() {
  local message=$1 exit_code=${2:-1}
  printf 'verdict=broken\nexit-code=%s\n' "$exit_code" >> "$GITHUB_OUTPUT"
  printf '### Holdfast BROKEN\n\n%s\n' "$message" >> "$GITHUB_STEP_SUMMARY"
  echo "::error title=Holdfast::$message"
  exit $((exit_code == 0 ? 1 : exit_code))
}

# Sets `args`. xargs splits words as a shell does, but expands and executes nothing.
parse_arguments() {
  local continuation=$'\\\n' word
  # The exception is \" inside double quotes, where xargs ends the quotation: "{\"id\":1}" would become {\id\:1}.
  local escaped_quote=$'^([^\'"\\]|\\\\.|\'[^\']*\'|"[^"]*")*"[^"]*\\\\"'
  [[ ! $INPUT_ARGS =~ $escaped_quote ]] ||
    broken "The input args escapes a quote inside double quotes; put that argument in single quotes."
  xargs printf '%s\0' <<< "${INPUT_ARGS//"$continuation"/ }" > "$scratch/args" ||
    broken "The input args has a quote that is not closed on its line."
  args=()
  while IFS= read -r -d '' word; do args+=("$word"); done < "$scratch/args"
  case ${args[0]:-} in
    run | explore | replay | merge) ;;
    *) broken "The input args must start with run, explore, replay or merge." ;;
  esac
  for word in "${args[@]}"; do
    case $word in
      --) break ;;
      --report | --report=*) broken "Set the input report instead of passing --report in args." ;;
    esac
  done
}

# Each of the next two functions sets `holdfast` to the path of the program.
install_archive() {
  local archive=$INPUT_ARCHIVE
  if [[ $archive =~ ^https?:// ]]; then
    archive=$scratch/archive.tar.gz
    # Without --speed-time, curl waits forever for a server that has stalled.
    curl --fail --silent --show-error --location --retry 3 --speed-time 60 --output "$archive" "$INPUT_ARCHIVE" ||
      broken "The archive could not be downloaded; check the URL in the input archive."
  fi
  [ -f "$archive" ] || broken "The input archive names no file; give a URL, or a path relative to the workspace."
  if [ -n "$INPUT_SHA256" ]; then
    [ "$({ sha256sum || shasum -a 256; } < "$archive" 2> /dev/null | cut -c 1-64)" = "$INPUT_SHA256" ] ||
      broken "The archive does not have the checksum of the input sha256; compare both with SHA256SUMS."
  fi
  holdfast=$scratch/engine/bin/holdfast
  mkdir "$scratch/engine"
  if ! tar -xzf - --strip-components=1 -C "$scratch/engine" < "$archive" || [ ! -d "$scratch/engine/runtime" ]; then
    broken "The input archive is not Holdfast's archive; use holdfast-VERSION-PLATFORM.tar.gz."
  fi
}

build_checkout() {
  [ -z "$INPUT_SHA256" ] || broken "The input sha256 has no archive to check; set the input archive, or remove sha256."
  holdfast=$GITHUB_ACTION_PATH/bin/holdfast
  [ ! -f "$GITHUB_ACTION_PATH/dist/bin/holdfast.js" ] || return 0
  (cd "$GITHUB_ACTION_PATH" && npm ci --ignore-scripts --include=dev && npm run --silent bundle) ||
    broken "Holdfast could not be built; set up Node 26.10 or later before this step, or set the input archive."
}

# Copies the files that may be shared from the report directory $1 to $2. They are listed, so that the evidence, which
# holds record values, stays behind together with anything else in the directory.
copy_report() (
  cd -- "$1"
  for file in {.,failures/*,parts/*}/{report.{html,json,md},junit.xml,run.json,plan.json,exploration.json}; do
    [ -f "$file" ] || continue
    mkdir -p "$2/${file%/*}"
    cp "$file" "$2/$file"
  done
)

parse_arguments
if [ -n "$INPUT_ARCHIVE" ]; then install_archive; else build_checkout; fi
cd -- "${INPUT_WORKING_DIRECTORY:-.}" || broken "The input working-directory names no directory."

report=${INPUT_REPORT:-holdfast-report}
# The report of an earlier step must not be taken for this one's.
rm -f -- "$report/report.md"
exit_code=0
# Holdfast quotes the application's output, which the runner must not take for workflow commands.
token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
echo "::stop-commands::$token"
# The replay commands in the report are for the reader's machine, where this runner's paths do not exist.
HOLDFAST_COMMAND=holdfast HOLDFAST_ANNOTATIONS=$scratch/annotations \
  "$holdfast" "${args[0]}" "--report=$report" "${args[@]:1}" || exit_code=$?
printf '\n::%s::\n' "$token"
[ ! -f "$scratch/annotations" ] || cat "$scratch/annotations"
[ -f "$report/report.md" ] ||
  broken "Holdfast exited with code $exit_code and wrote no report; the log of this step has the reason." "$exit_code"

case $exit_code in
  0) verdict=passed ;;
  3) verdict=failed ;;
  4) verdict=inconclusive ;;
  *) verdict=broken ;;
esac
cat -- "$report/report.md" >> "$GITHUB_STEP_SUMMARY"
copy_report "$report" "$scratch/report"
printf 'verdict=%s\nexit-code=%s\nreport=%s\n' "$verdict" "$exit_code" "$scratch/report" >> "$GITHUB_OUTPUT"
[ "$verdict" = passed ] || echo "::error title=Holdfast::The verdict is $verdict; see the job summary."
exit "$exit_code"

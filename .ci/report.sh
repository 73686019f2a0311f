# Sourced by .ci/run: runs checks, and counts their results across both lanes.
results=$(mktemp -d)

heading() { printf '\n== %s (%s)\n' "$1" "$(date -u +%H:%M:%S)"; }
took() { printf -- '-- %s took %d s\n' "$1" $((SECONDS - $2)); }
is_selected() { [[ -z ${HOLDFAST_CHECKS:-} || " install $HOLDFAST_CHECKS " == *" $1 "* ]]; }
# count PASSED FAILED SKIPPED
count() { echo "$1 $2 $3" >> "$results/counts"; }

# failed NAME COUNT: records a failure, with details from stdin. It is printed again at the end,
# where a truncated log still shows it.
failed() {
  count 0 "$2" 0
  { printf '\n== FAILED: %s\n' "$1"; cat; } | tee -a "$results/failures"
}

# program NAME COMMAND...: counts as one check, which passes if the command exits 0.
program() {
  is_selected "$1" || return 0
  local name=$1 output="$results/$1.txt" began=$SECONDS; shift
  heading "$name: $*"
  if "$@" 2>&1 | tee "$output"; then count 1 0 0; else tail -n 30 "$output" | failed "$name" 1; fi
  took "$name" $began
}

# suite NAME COMMAND...: runs vitest and counts each of its tests.
suite() {
  is_selected "$1" || return 0
  local name=$1 report="$results/$1.json" output="$results/$1.txt" began=$SECONDS; shift
  heading "$name: $*"
  HOLDFAST_TEST_REPORT="$report" "$@" 2>&1 | tee "$output"
  local status=$? passed failures skipped
  took "$name" $began
  read -r passed failures skipped < <(node -e '
    const r = JSON.parse(require("fs").readFileSync(process.argv[1], "utf8"));
    console.log(r.numPassedTests, r.numFailedTests, r.numPendingTests + r.numTodoTests);' "$report" 2>/dev/null)
  count "${passed:-0}" 0 "${skipped:-0}"
  if [ "${failures:-0}" -gt 0 ]; then
    node -e '
      const r = JSON.parse(require("fs").readFileSync(process.argv[1], "utf8"));
      for (const file of r.testResults)
        for (const test of file.assertionResults)
          if (test.status === "failed") console.log(`${file.name}: ${test.fullName}\n${test.failureMessages.join("\n").slice(0, 3000)}\n`);
    ' "$report" | failed "$name" "$failures"
  elif [ $status -ne 0 ]; then
    # Format, lint and type errors, and files that do not load, fail without a failing test.
    tail -n 30 "$output" | failed "$name, outside any test" 1
  fi
}

# once program|suite NAME COMMAND...: runs it unless the other lane already has. mkdir is the lock.
once() {
  if mkdir "$results/$2.taken" 2>/dev/null; then "$@"
  elif [ ! -d "$results/$2.taken" ]; then failed "$2 could not be started" 1 < /dev/null; fi
}

# Prints the failures and the totals. Returns 1 if anything failed.
summarize() {
  local passed failures skipped
  [ ! -e "$results/failures" ] || cat "$results/failures"
  read -r passed failures skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p, f, s }' "$results/counts")
  printf '\nFinished in %d s\n%d passed, %d failed' $SECONDS "$passed" "$failures"
  [ "$skipped" -eq 0 ] || printf ', %d skipped' "$skipped"
  echo
  [ "$failures" -eq 0 ]
}

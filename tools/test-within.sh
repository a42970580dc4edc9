#!/usr/bin/env bash
# Usage: test-within.sh SECONDS GO_TEST_COMMAND... < PACKAGES
# Tests the packages in the order given. If the time runs out, it stops the tests and lists the packages
# that have no result. The exit code is 1 if a package failed to build or to pass its tests, and
# otherwise 3 if the time ran out.
set -euo pipefail
limit=$1
shift
read -r -a packages <<<"$(xargs)"

# Killed tests leave their temporary files behind, so they get a directory that this script removes. Its
# name is stable, because Go caches a test's result by the TMPDIR that the test saw.
work=${TMPDIR:-/tmp}/spoolraft-check-$(pwd | cksum | cut -d ' ' -f 1)
rm -rf "$work"
mkdir -m 700 "$work"
: >"$work/output"

set -m # Each background job gets its own process group, so that one signal stops all of its processes.
(TMPDIR=$work "$@" "${packages[@]}" 2>&1 | while IFS= read -r line; do
  printf '%s\n' "$line" >>"$work/output" # before it is shown, so that a visible failure always counts
  printf '%s\n' "$line"
done) </dev/null &
tests=$!
(sleep "$limit" && touch "$work/expired" && kill -KILL -- "-$tests") </dev/null &
timer=$!
disown "$timer"
set +m
trap 'kill -KILL -- "-$tests" "-$timer" 2>/dev/null || true; rm -rf "$work"' EXIT

wait "$tests" 2>/dev/null && exit
[ -e "$work/expired" ] || exit 1

printf '\nThe time limit left these packages untested. Run make check again to continue, or raise LIMIT.\n'
for package in "${packages[@]}"; do
  grep -qE "^(ok|\?|FAIL)[[:space:]]+$package([[:space:]]|\$)" "$work/output" || echo "  $package"
done
if grep '^FAIL[[:space:]]' "$work/output" >"$work/failures"; then
  printf '\nThese packages failed. Run go test -short on them for the details.\n'
  cat "$work/failures"
  exit 1
fi
exit 3

#!/usr/bin/env bash
# Lists the tests that make test skipped, with their reasons. Test scripts append their own
# lines to out/test/skipped.txt; this script adds the Go tests.
set -euo pipefail
cd "$(dirname "$0")/.."

shopt -s nullglob
events=(out/test/*.json)
if [ ${#events[@]} -gt 0 ]; then
  summary=$(go tool -modfile=tools/go.mod gotestsum --format none --no-color --raw-command -- cat "${events[@]}")
  sed -n '/^DONE /d; /^=== SKIP/,$p' <<<"$summary" >>out/test/skipped.txt
fi

if [ -s out/test/skipped.txt ]; then
  printf '\nThese tests were skipped:\n\n'
  cat out/test/skipped.txt
else
  printf '\nNo test was skipped.\n'
fi

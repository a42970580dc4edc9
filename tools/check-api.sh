#!/usr/bin/env bash
# Checks that programs written against a release still compile. It runs apidiff on every
# importable package, once for each release in internal/releases/releases.txt. With TEST_TIER=ci, it takes only
# the latest, because a new machine must compile each release first.
#
# A file in tools/api-exceptions, named after a release, lists the incompatible changes that are
# accepted, exactly as this script prints them. Lines that start with # give the reasons.
# A constant may be listed only if it states a limit that was widened. The constants that state
# the current version may always be raised.
set -euo pipefail
cd "$(dirname "$0")/.."

module=$(go list -m)
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# A release never changes, so its API is kept for as long as the tools stay the same.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/spoolraft-test/api-$(go env GOVERSION | cat - tools/go.mod | git hash-object --stdin)
mkdir -p "$cache"

describe_release() {
  source=$(go run ./internal/releases/source "$1")
  (cd "$source" && "$apidiff" -m -w "$work/$1.api" "$module")
  mv "$work/$1.api" "$cache/$1"
}

"$apidiff" -m -w "$work/current" "$module"

releases=$(grep -v '^#' internal/releases/releases.txt)
[ "${TEST_TIER:-}" != ci ] || releases=$(tail -n 1 <<<"$releases")
status=0
while read -r release commit _; do
  if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "Release $release is not in this clone's history. Run: git fetch --unshallow" >&2
    exit 1
  fi
  exceptions=tools/api-exceptions/$release
  [ -f "$exceptions" ] || exceptions=/dev/null
  [ -f "$cache/$commit" ] || describe_release "$commit"
  "$apidiff" -m -incompatible "$cache/$commit" "$work/current" >"$work/report" 2>"$work/log" || {
    cat "$work/log" >&2
    exit 1
  }
  awk '{ sub(/^- /, "") } /: value changed from [0-9]+ to [0-9]+$/ && $NF > $(NF - 2) { $0 = $1 " value raised" } 1' "$work/report" |
    sed -E '/^\.\/(fsm\.LastOp|fsm\.LastVersion|snapshot\.Version): value raised$/d' | sort -u >"$work/found"
  sed '/^#/d; /^$/d' "$exceptions" | sort -u >"$work/accepted"

  if comm -23 "$work/found" "$work/accepted" | grep . >"$work/lines"; then
    echo "These changes break programs written against $release. Keep the old names, as deprecated aliases if necessary:"
    sed 's/^/  /' "$work/lines"
    status=1
  fi
  if comm -13 "$work/found" "$work/accepted" | grep . >"$work/lines"; then
    echo "These exceptions no longer apply. Remove them from $exceptions:"
    sed 's/^/  /' "$work/lines"
    status=1
  fi
done <<<"$releases"
exit "$status"

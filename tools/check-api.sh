#!/usr/bin/env bash
# Checks that programs written against package client of the latest release still compile. The incompatible
# changes that apidiff finds must be exactly those that test/support/releases/breaks.txt lists for "go".
set -euo pipefail
cd "$(dirname "$0")/.."

list=test/support/releases/breaks.txt
package=$(go list -m)/client
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

read -r release commit _ < <(tail -n 1 test/support/releases/releases.txt)
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "Release $release is not in this clone's history. Run: git fetch --unshallow" >&2
  exit 1
fi
source=$(go run ./test/support/releases/source "$commit")
(cd "$source" && "$apidiff" -w "$work/released" "$package")
"$apidiff" -incompatible "$work/released" "$package" | sed 's/^- /go: /' | sort -u >"$work/found"
sed -n '/^go: /p' "$list" | sort -u >"$work/listed"

status=0
if unlisted=$(comm -23 "$work/found" "$work/listed" | grep .); then
  printf 'These changes break programs of the latest release. Undo them, or add these lines to %s:\n%s\n' "$list" "$unlisted"
  status=1
fi
if stale=$(comm -13 "$work/found" "$work/listed" | grep .); then
  printf 'These breaks no longer exist. Remove them from %s:\n%s\n' "$list" "$stale"
  status=1
fi
exit "$status"

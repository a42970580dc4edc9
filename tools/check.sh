#!/usr/bin/env bash
# Lints and tests what a change affects. The change is everything that differs from the given
# commit, by default the one where this branch left main. It includes uncommitted files.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
hide=$root/tools/hide-tools.sh

run() {
  printf '\n== %.200s\n' "${*#"$root/"}"
  "$@"
}

base=${1:-$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null || echo HEAD)}
git rev-parse --quiet --verify "$base^{commit}" >/dev/null || {
  echo "$base is not a commit." >&2
  exit 2
}
files=$(git diff --name-only --no-renames "$base" -- && git ls-files --others --exclude-standard)
changed() { grep -E "$1" <<<"$files" || true; }
existing() { while read -r file; do [ ! -e "$file" ] || echo "$file"; done; }

# packages prints the Go package that owns each file: the nearest directory with Go files.
packages() {
  while read -r file; do
    dir=$(dirname "$file")
    until [ "$dir" = . ] || { [[ /$dir/ != */testdata/* ]] && compgen -G "$dir/*.go" >/dev/null; }; do dir=$(dirname "$dir"); done
    [ "$dir" = . ] || echo "$module/$dir"
  done | sort -u
}

# tests_in prints a pattern for the tests that the changed files of a directory define.
tests_in() {
  changed "^$1/[^/]*_test\.go$" | existing | while read -r file; do sed -n 's/^func \(Test[A-Za-z0-9_]*\)(t .*/\1/p' "$file"; done | paste -sd '|' -
}

# check_module checks the packages of the Go module in a directory.
check_module() {
  local go=(go -C "$1") own affected
  own=$("${go[@]}" list -e ./... | grep -Fx "$edited" || true)
  if [ -n "$(changed "^(${1#./}/)?go\.(mod|sum)$")" ]; then
    run "${go[@]}" mod tidy -diff
    affected=$("${go[@]}" list -e ./...)
  else
    # The dependencies of a test binary include the package under test and all that its tests import.
    affected=$("${go[@]}" list -e -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... | SOURCES=$sources awk '
      BEGIN { n = split(ENVIRON["SOURCES"], list); for (i = 1; i <= n; i++) edited[list[i]] }
      $2 !~ /^\[/ { for (i = 2; i <= NF; i++) if ($i in edited) { sub(/\.test$/, "", $1); print $1; next } }')
  fi
  affected=$(printf '%s\n' $affected $own | sort -u)
  [ -n "$affected" ] || return 0
  if [ -n "$own" ]; then
    run "${go[@]}" vet $own
    (cd "$1" && run "$staticcheck" $own)
  fi
  if [ "$1" = . ]; then
    run "$hide" go test -short -p 3 $affected
  else
    run "${go[@]}" vet $affected # The tests of these modules start processes.
  fi
  for package in $own; do
    pattern=$(tests_in "${package#"$module/"}")
    [ -z "$pattern" ] || run "$hide" "${go[@]}" test "$package" -run "^($pattern)\$"
  done
}

module=$(go list -m)
edited=$(changed . | { grep -v '\.md$' || true; } | packages)
sources=$(changed . | { grep -vE '\.md$|_test\.go$|/testdata/' || true; } | packages)

go_files=$(changed '\.go$' | existing)
unformatted=$([ -z "$go_files" ] || gofmt -l $go_files)
if [ -n "$unformatted" ]; then
  printf 'not formatted, run make fmt:\n%s\n' "$unformatted"
  exit 1
fi
if [ -n "$edited$(changed 'go\.(mod|sum)$')" ]; then
  staticcheck=$(go tool -modfile=tools/go.mod -n staticcheck)
  for file in $(git ls-files go.mod 'test/*/go.mod'); do check_module "$(dirname "$file")"; done
  run go test -count=1 ./test/arch
fi

[ -z "$(changed '\.py$|^ruff\.toml$|^clients/python/')" ] || run make --no-print-directory lint-python
[ -z "$(changed '^clients/python/')" ] || run make --no-print-directory test-python

[ -z "$(changed '\.md$')" ] || run go test -short ./test/operations
[ -z "$(changed '^README\.md$')" ] || run "$hide" go test ./test/readme
pages=$(changed '^docs/.*\.md$' | existing | sed 's|^docs/|TestPages/|' | paste -sd '|' -)
[ -z "$pages" ] || run "$hide" go test ./test/operations -run "$pages"

printf '\nThe checks passed in %ds. Changed files: %d.\n' "$SECONDS" "$(changed . | wc -l)"

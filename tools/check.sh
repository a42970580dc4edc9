#!/usr/bin/env bash
# Lints and tests what a change affects. The change is everything that differs from the given
# commit, by default the one where this branch left main. It includes uncommitted files.
# The changed packages are always checked. The packages that depend on them are tested last, until
# LIMIT seconds have passed since the start.
# shellcheck disable=SC2086 # Lists of Go packages and files are split into arguments on purpose.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
hide=$root/tools/hide-tools.sh
limit=${LIMIT:-115}
[[ $limit =~ ^[1-9][0-9]*$ ]] || {
  echo "LIMIT must be a positive number of seconds, not $limit." >&2
  exit 2
}
# The short tests mostly wait for elections and leases, so more of them run at a time than there are cores.
# With -json, go test reports each package when it ends, so a slow package cannot hide a later one's failure.
short_tests=(go tool -modfile=tools/go.mod gotestsum --format standard-quiet --hide-summary skipped --raw-command --
  "$hide" go test -json -short -vet=off -p 3 -parallel 16)

run() {
  printf '\n== %.200s\n' "${*#"$root/"}"
  "$@"
}

base=${1:-$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null || echo HEAD)}
git rev-parse --quiet --verify "$base^{commit}" >/dev/null || {
  echo "$base is not a commit." >&2
  exit 2
}
files=$(git -c core.quotePath=false diff --name-only --no-renames "$base" -- && git -c core.quotePath=false ls-files --others --exclude-standard)
changed() { grep -E "$1" <<<"$files" || true; }
existing() { while read -r file; do [ ! -e "$file" ] || echo "$file"; done; }

# packages prints the Go package that owns each file: the nearest directory with Go files. For a deleted
# Go file, that is its own directory, because other packages may still import it.
packages() {
  while read -r file; do
    dir=$(dirname "$file")
    [[ $file == *.go && /$dir/ != */testdata/* ]] ||
      until [ "$dir" = . ] || { [[ /$dir/ != */testdata/* ]] && compgen -G "$dir/*.go" >/dev/null; }; do dir=$(dirname "$dir"); done
    [ "$dir" = . ] || echo "$module/$dir"
  done | sort -u
}

# tests_in prints a pattern for the tests that the changed files of a directory define.
tests_in() {
  changed "^$1/[^/]*_test\.go$" | existing | while read -r file; do sed -n 's/^func \(Test[A-Za-z0-9_]*\)(t .*/\1/p' "$file"; done | paste -sd '|' -
}

# dependents_in prints the packages of the Go module in a directory that the change affects, except for the
# changed packages themselves. Those that depend on the fewest of our packages come first.
dependents_in() {
  # The dependencies of a test binary include the package under test and all that its tests import.
  go -C "$1" list -e -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... |
    MODULE=$module SOURCES=$sources ALL=$(module_files "$1") awk '
      BEGIN { n = split(ENVIRON["SOURCES"], list); for (i = 1; i <= n; i++) edited[list[i]] }
      $2 ~ /^\[/ { next }
      {
        sub(/\.test$/, "", $1)
        ours = 0
        for (i = 2; i <= NF; i++) {
          if (index($i, ENVIRON["MODULE"]) == 1) ours++
          if ($i in edited || ENVIRON["ALL"] != "") affected[$1]
        }
        if (ours >= size[$1]) size[$1] = ours
      }
      END { for (package in affected) print size[package], package }' |
    sort -n | cut -d ' ' -f 2 | { grep -vFx "${edited:-none}" || true; }
}

# module_files prints go.mod and go.sum of the module in a directory, if they have changed.
module_files() { changed "^(${1#./}/)?go\.(mod|sum)$"; }

# check_module checks the changed packages of the Go module in a directory.
check_module() {
  local go=(go -C "$1") own others
  own=$("${go[@]}" list -e ./... | grep -Fx "$edited" || true)
  [ -z "$(module_files "$1")" ] || run "${go[@]}" mod tidy -diff
  if [ -n "$own" ]; then
    run "${go[@]}" vet $own
    (cd "$1" && run "$staticcheck" $own)
  fi
  others=$(dependents_in "$1")
  if [ "$1" = . ]; then
    [ -z "$own" ] || run "${short_tests[@]}" $own
    dependents=$others
  else
    [ -z "$others" ] || run "${go[@]}" vet $others # The tests of these modules start processes.
  fi
  for package in $own; do
    pattern=$(tests_in "${package#"$module/"}")
    [ -z "$pattern" ] || run "$hide" "${go[@]}" test "$package" -run "^($pattern)\$"
  done
}

dependents=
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
[ -z "$(changed '^clients/typescript/')" ] || run make --no-print-directory test-typescript

[ -z "$(changed '\.md$')" ] || run go test -short ./test/operations
[ -z "$(changed '^README\.md$')" ] || run "$hide" go test ./test/readme
pages=$(changed '^docs/.*\.md$' | existing | sed 's|^docs/|TestPages/|' | paste -sd '|' -)
[ -z "$pages" ] || run "$hide" go test ./test/operations -run "$pages"

unchecked=$(changed . | while read -r file; do
  [[ $file =~ \.(md|py)$|go\.(mod|sum)$|^ruff\.toml$|^clients/(python|typescript)/ ]] || [ -n "$(packages <<<"$file")" ] || echo "  $file"
done)
[ -z "$unchecked" ] || printf '\nThese files belong to no Go package, so only make test can check them:\n%s\n' "$unchecked"

[ -z "$dependents" ] || run tools/test-within.sh $((limit > SECONDS ? limit - SECONDS : 0)) "${short_tests[@]}" <<<"$dependents"

verdict="The checks passed in ${SECONDS}s."
[ -z "$unchecked" ] || verdict="No check failed in ${SECONDS}s, but the files listed above remain untested."
printf '\n%s Changed files: %d.\n' "$verdict" "$(changed . | wc -l)"

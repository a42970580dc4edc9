#!/usr/bin/env bash
# Lints the shell scripts, the JavaScript and the workflows. Scripts and console modules that release
# 7edd4ac already had are older than these checks, and are exempt.
set -euo pipefail
cd "$(dirname "$0")/.."

exempt=$(git ls-tree -r --name-only 7edd4ac | grep -vE '^(\.ci|test/sqs/clients/javascript)/') || {
  echo "Lint needs the whole history. Run: git fetch --unshallow" >&2
  exit 1
}
shellcheck=$(go run ./internal/testtool/need shellcheck)
[ -n "$shellcheck" ]

git grep --untracked -nIE '^#!.*[/ ](ba)?sh( |$)' | sed -n 's/:1:#!.*//p' |
  grep -vFx "$exempt" | xargs -t "$shellcheck"
git ls-files -co --exclude-standard '*.js' '*.[cm]js' '*.ts' |
  grep -vFx "$exempt" | xargs -t npx --yes @biomejs/biome@2.6.11 ci --error-on-warnings
# "make lint" type-checks the console modules that ask for it, which every module newer than 0.9.0 must do.
untyped=$(git grep --untracked -L '^// @ts-check$' -- 'console/files/*.js' |
  grep -vFx "$(git ls-tree -r --name-only b0071746 console/files)" || true)
[ -z "$untyped" ] || {
  printf 'These modules need type annotations and the line "// @ts-check":\n%s\n' "$untyped" >&2
  exit 1
}
go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 -shellcheck "$shellcheck"

#!/usr/bin/env bash
# Lints the shell scripts, the JavaScript and the workflows. Scripts and console modules that release
# 7edd4ac already had are older than these checks, and are exempt.
set -euo pipefail
cd "$(dirname "$0")/.."

exempt=$(git ls-tree -r --name-only 7edd4ac | grep -v '^test/sqs/clients/javascript/')
shellcheck=$(go run ./internal/testtool/need shellcheck)
[ -n "$shellcheck" ]

{ git grep --untracked -lE '^#!.*[/ ](ba)?sh\b' -- ':!*.*' '.ci/*' && git ls-files -co --exclude-standard '*.sh'; } |
  grep -vFx "$exempt" | xargs -t "$shellcheck"
git ls-files -co --exclude-standard '*.js' '*.[cm]js' '*.ts' |
  grep -vFx "$exempt" | xargs -t npx --yes @biomejs/biome@2.6.11 ci --error-on-warnings
go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 -shellcheck "$shellcheck"

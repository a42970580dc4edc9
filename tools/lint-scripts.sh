#!/usr/bin/env bash
# Lints the shell scripts, the JavaScript and the workflows.
set -euo pipefail
cd "$(dirname "$0")/.."

# These files do not pass the checks yet. Add no others. Biome skips the first list, and TypeScript both.
unlinted=$(printf '%s\n' test/clients/life.ts \
  httpapi/console/files/{advice,api,app,channels,charts,cluster,editor,find,forms,jobs}.js \
  httpapi/console/files/{keys,message,payload,queue,queues,send,settings,spools,ui}.js)
untyped=$(printf '%s\n' "$unlinted" \
  httpapi/console/files/{groups,listing,outcomes,reasons,schedules,selection}.js \
  httpapi/console/files/{subscriptions,tenants,timeline,topic,topics,undelivered}.js)

shellcheck=$(go run ./test/support/testtool/need shellcheck)
[ -n "$shellcheck" ]

git grep --untracked -nIE '^#!.*[/ ](ba)?sh( |$)' | sed -n 's/:1:#!.*//p' | xargs -t "$shellcheck"
git ls-files -co --exclude-standard '*.js' '*.[cm]js' '*.ts' '*.mts' |
  grep -vFx "$unlinted" | xargs -t npx --yes @biomejs/biome@2.6.13 ci --error-on-warnings
# "make lint" type-checks the console modules that ask for it.
missing=$(git grep --untracked -L '^// @ts-check$' -- 'httpapi/console/files/*.js' | grep -vFx "$untyped" || true)
[ -z "$missing" ] || {
  printf 'These modules need type annotations and the line "// @ts-check":\n%s\n' "$missing" >&2
  exit 1
}
go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 -shellcheck "$shellcheck"

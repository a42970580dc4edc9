#!/usr/bin/env bash
# Usage: build.sh SOURCE DIRECTORY
# Builds the drivers in DIRECTORY/drivers, with the clients of the spoolraft whose source is in SOURCE.
# The comparison looks for them beside that version's binary.
set -euo pipefail
source=$(realpath "$1")
out=$(realpath -m "$2")/drivers
cd "$(dirname "$0")"
rm -rf "$out"
mkdir -p "$out"

cp ../go.mod ../go.sum "$out"
go mod edit -replace "github.com/spoolraft/spoolraft=$source" "$out/go.mod"
tags=$(grep -qs '^func WithResult' "$source"/client/*.go || echo noresults)
go build -tags "$tags" -modfile "$out/go.mod" -mod mod -o "$out/go" ./go

"${PYTHON:-python3}" -m venv "$out/python"
"$out/python/bin/pip" install -q --disable-pip-version-check -r python/requirements.txt "$source/clients/python"
cp python/driver.py "$out/python"

install_packages() { npm ci --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel error >&2; }
cp -r typescript "$out"
install_packages "$out/typescript"
client=$out/typescript/node_modules/spoolraft
mkdir "$client"
cp -r "$source"/clients/typescript/{package.json,package-lock.json,tsconfig.json,src} "$client"
install_packages "$client"
"$client/node_modules/.bin/tsc" --project "$client"

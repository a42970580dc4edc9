#!/usr/bin/env bash
# Builds the server's binaries, and the wheels and npm packages of the server and the clients, in an empty dist/.
# A part whose tool is missing is reported as skipped. The Go client needs no file, because the tag is its package.
# PLATFORMS selects some of the platforms, as in PLATFORMS=linux-amd64.
set -euo pipefail
cd "$(dirname "$0")/.."
read -ra platforms <<<"${PLATFORMS:-linux-amd64 linux-arm64 darwin-amd64 darwin-arm64}"
version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' clients/python/src/spoolraft/__init__.py)

need() { go run ./test/support/testtool/need "$@"; }

rm -rf dist
mkdir dist
for platform in "${platforms[@]}"; do
  binary=dist/spoolraft-$platform
  echo "$binary"
  CGO_ENABLED=0 GOOS=${platform%-*} GOARCH=${platform#*-} go build -trimpath -ldflags='-s -w' -o "$binary" ./cmd/spoolraft
done

need python3 -- sh -c 'make -s python-env && out/python/venv/bin/python -m build --outdir dist clients/python'
need python3 -- python3 clients/server/pack.py "$version" dist
need node npm -- sh -c 'make -s typescript && npm pack --ignore-scripts --loglevel warn ./clients/typescript --pack-destination dist'

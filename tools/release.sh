#!/usr/bin/env bash
# Usage: release.sh [VERSION]
# Builds the files of a release in dist/, and publishes nothing. A part whose tool is missing is reported as
# skipped. The Go client needs no file, because the tag is its package. PLATFORMS selects some of the
# platforms, as in PLATFORMS=linux-amd64.
set -euo pipefail
cd "$(dirname "$0")/.."
version=${1:-latest}
version=${version#v}
read -ra platforms <<<"${PLATFORMS:-linux-amd64 linux-arm64 darwin-amd64 darwin-arm64}"
package_version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' clients/python/src/spoolraft/__init__.py)

need() { go run ./test/support/testtool/need "$@"; }

# A test checks that the server, the other clients and the chart state the same version as the Python package.
if [ $# -gt 0 ] && [ "$version" != "$package_version" ]; then
  echo "Nothing was built, because the source has the version $package_version, not $version." >&2
  exit 1
fi

GOTOOLCHAIN=$(tools/patched-go.sh)
export GOTOOLCHAIN

rm -rf dist out/image
mkdir -p dist out/image/data
for platform in "${platforms[@]}"; do
  binary=dist/spoolraft-$platform
  echo "$binary"
  CGO_ENABLED=0 GOOS=${platform%-*} GOARCH=${platform#*-} go build -trimpath -ldflags='-s -w' -o "$binary" ./cmd/spoolraft
  go run github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 bin -json -std -short-purls -noserial -notimestamp -output "$binary.cdx.json" "$binary"
done

for arch in amd64 arm64; do
  [ -e "dist/spoolraft-linux-$arch" ] || continue
  cp "dist/spoolraft-linux-$arch" out/image/spoolraft
  need docker -- docker build --quiet --platform "linux/$arch" --file tools/prebuilt.Dockerfile --tag "spoolraft:$version-$arch" out/image
  need docker -- docker save --output "dist/spoolraft-image-$arch.tar" "spoolraft:$version-$arch"
done

helm=$(need helm)
if [ -n "$helm" ]; then
  "$helm" package deploy/helm --destination dist
  mv dist/spoolraft-*.tgz "dist/spoolraft-chart-$version.tgz" # npm gives the TypeScript package the same name as Helm.
fi
need python3 -- sh -c 'make -s python-env && out/python/venv/bin/python -m build --outdir dist clients/python'
need python3 -- python3 clients/server/pack.py "$package_version" dist
need node npm -- sh -c 'make -s typescript && npm pack --silent ./clients/typescript --pack-destination dist'

cd dist
sha256sum spoolraft[-_]* | tee SHA256SUMS

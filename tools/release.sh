#!/usr/bin/env bash
# Usage: release.sh [VERSION]
# Builds the files of a release in dist/, and publishes nothing: those of packages.sh, built with a patched Go, and
# the SBOMs, images, chart and checksums. A part whose tool is missing is reported as skipped.
set -euo pipefail
cd "$(dirname "$0")/.."
version=${1:-latest}
version=${version#v}
package_version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' clients/python/src/spoolraft/__init__.py)

need() { go run ./test/support/testtool/need "$@"; }

# A test checks that the server, the other clients and the chart state the same version as the Python package.
if [ $# -gt 0 ] && [ "$version" != "$package_version" ]; then
  echo "Nothing was built, because the source has the version $package_version, not $version." >&2
  exit 1
fi

GOTOOLCHAIN=$(tools/patched-go.sh)
export GOTOOLCHAIN

tools/packages.sh
for binary in dist/spoolraft-{linux,darwin}-*; do
  [ -e "$binary" ] || continue
  go run github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 bin -json -std -short-purls -noserial -notimestamp -output "$binary.cdx.json" "$binary"
done

rm -rf out/image out/chart
mkdir -p out/image/data
for arch in amd64 arm64; do
  [ -e "dist/spoolraft-linux-$arch" ] || continue
  cp "dist/spoolraft-linux-$arch" out/image/spoolraft
  need docker -- docker build --quiet --platform "linux/$arch" --file tools/prebuilt.Dockerfile --tag "spoolraft:$version-$arch" out/image
  need docker -- docker save --output "dist/spoolraft-image-$arch.tar" "spoolraft:$version-$arch"
done

helm=$(need helm)
if [ -n "$helm" ]; then
  "$helm" package deploy/helm --destination out/chart
  mv out/chart/*.tgz "dist/spoolraft-chart-$version.tgz" # npm gives the TypeScript package the same name as Helm.
fi

cd dist
sha256sum spoolraft[-_]* | tee SHA256SUMS

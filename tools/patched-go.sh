#!/usr/bin/env bash
# Prints the value of GOTOOLCHAIN with which images and releases are built. That is the current one, unless its Go lacks
# security fixes of the standard library, such as that of GO-2026-6617. Fails if the patched Go cannot be downloaded.
set -euo pipefail
go=${GO:-go}

# The newest patch release of each supported Go. The default of GO_IMAGE names the first one too.
patched=(go1.27.5)

current=$("$go" env GOVERSION)
toolchain=$("$go" env GOTOOLCHAIN)
for release in "${patched[@]}"; do
  if [[ $current =~ ^${release%.*}\.([0-9]+) ]] && ((BASH_REMATCH[1] < ${release##*.})); then
    toolchain=$release
  fi
done
if ! GOTOOLCHAIN=$toolchain "$go" version >/dev/null; then
  echo "$current lacks security fixes, and $toolchain could not be downloaded. Install it before you build for production." >&2
  exit 1
fi
echo "$toolchain"

#!/bin/bash
# run.sh TEST ARGUMENT... runs a test binary beside a Kubernetes of its own, as "go test -exec" does.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$(git rev-parse --show-toplevel)
for tool in cgroup-v1 containerd coredns etcd helm host-local iptables kube-apiserver kubectl kubelet; do
  found=$(go -C "$root" run ./test/support/testtool/need $tool)
  [ -n "$found" ] || exit 0 # The suite names the missing tool.
  PATH=$PATH:$(dirname "$found")
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/release"
git -C "$root" archive "$(grep -owE '[0-9a-f]{40}' "$root/internal/releases/releases.txt" | tail -n 1)" | tar -xC "$work/release"
export SPOOLRAFT=$work/spoolraft OLD=$work/old
CGO_ENABLED=0 go -C "$root" build -trimpath -ldflags='-s -w' -o "$SPOOLRAFT" ./cmd/spoolraft
CGO_ENABLED=0 go -C "$work/release" build -trimpath -ldflags='-s -w' -o "$OLD" ./cmd/spoolraft
"$here/box.sh" "$here/cluster.sh" "$work/cluster" env HOME="$HOME" "$@" -context k -network "$here/cluster.sh"

#!/usr/bin/env bash
# Runs a command with only the programs in PATH that every test may assume. A test must ask for
# any other program through test/support/testtool, which skips the test if the program is missing.
set -euo pipefail
[ -z "${TESTTOOL_PATH:-}" ] || exec "$@"

assumed=(
  # The toolchain.
  go git make cc gcc clang as ld ldd "$(go env CC)"
  # The standard utilities.
  awk base64 basename bash cat chmod chown cksum cmp comm cp cut date dd df diff dirname du echo env expr false find fold
  grep gunzip gzip head id install kill ln ls mkdir mkfifo mktemp mv nice nl nohup od paste printf ps pwd readlink
  realpath rm rmdir sed seq setsid sh sha256sum sleep sort split stat stty sync tac tail tar tee test timeout touch tr true truncate
  uname uniq wc whoami xargs yes
  # A test must ask for the permission to use these.
  mount umount
  # The FUSE library looks for this program by itself.
  fusermount3
)

# The directory's name is stable, because Go caches a test's result by the PATH that the test saw.
links=${TESTTOOL_LINKS:-$(cd "$(dirname "$0")/.." && pwd)/out/path}/$(cksum <<<"${assumed[*]} $PATH" | cut -d ' ' -f 1)
mkdir -p "$links"
export TESTTOOL_PATH=$PATH
PATH=$(go env GOROOT)/bin:$PATH
for program in "${assumed[@]}"; do
  path=$(type -P "$program") || continue
  [ "$links/${program##*/}" -ef "$path" ] || ln -sf "$path" "$links/${program##*/}"
done
PATH=$links exec "$@"

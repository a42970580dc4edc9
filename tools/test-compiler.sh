#!/bin/sh
# The suites run Go's compiler and linker through this script, with go test -toolexec. It saves CPU time without
# changing the generated code, so the suites share the build cache of go install and of a plain go test.

# Collect garbage only near 800 MiB, so that no process needs 1 GB. The tests themselves keep the default.
export GOGC=off GOMEMLIMIT=800MiB
tool=$1
shift
case "$tool $TOOLEXEC_IMPORTPATH" in
*/compile\ *.test\])
  # Only a test links this copy of a package, and go test drops the debugger's data. Other packages keep the other cores busy.
  GOMAXPROCS=1 exec "$tool" -dwarf=false "$@"
  ;;
*) exec "$tool" "$@" ;;
esac

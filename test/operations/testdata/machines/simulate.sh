# A page sources this file to get machines that it can reach with ssh. Each machine is a directory
# in ./machines, in which the real install.sh and the commands of the real units run.
export PAGE_DIR=$PWD

# The services run until this pipe closes. That happens when the test kills the page's jobs.
mkfifo running
sleep infinity 3<>running &

# The services inherit this descriptor, so the test waits until they have exited.
exec 9>&1

ssh() {
  local host=${1#*@}
  local root=$PAGE_DIR/machines/$host
  mkdir -p "$root"
  MACHINE=$host DESTDIR=$root PATH=$REPO/test/operations/testdata/machines:$PATH bash -c "${2// \/etc\// $root/etc/}"
}

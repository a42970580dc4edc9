# A page sources this file to get machines that it can reach with ssh. Each machine is a directory
# in ./machines, in which the real install.sh and the commands of the real units run.
export PAGE_DIR=$PWD
stand_ins=$REPO/test/operations/testdata/machines

# The services run until this pipe closes. That happens when the test kills the page's jobs.
mkfifo running
sleep infinity 3<>running &

# The services inherit this descriptor, so the test waits until they have exited.
exec 9>&1

ssh() {
  local host=${1#*@}
  [[ $host != n[0-9]* ]] || host=$NETWORK${host#n}
  local root=$PAGE_DIR/machines/$host
  local command=${2// \/etc\// $root/etc/}
  mkdir -p "$root"
  [ ! -e "$root/unreachable" ] || return 255
  MACHINE=$host DESTDIR=$root PATH=$stand_ins:$root/usr/local/bin:$PATH bash -c "${command// \/var\// $root/var/}"
}

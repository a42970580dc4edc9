#!/bin/bash
# box.sh COMMAND... runs a command as root in new network, mount, PID and cgroup namespaces, which have no link to
# the outside. Its cgroups are new children of the caller's (cgroup v1 only). Everything ends with the command or with SIGTERM.
set -eu
if [ "$1" = --inside ]; then
  shift
  controllers=$(awk -F: '$2 != "" {print $2}' /proc/self/cgroup)
  mount -t sysfs sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for c in $controllers; do
    mkdir "/sys/fs/cgroup/${c#name=}"
    mount -t cgroup -o "${c/name=/none,name=}" cgroup "/sys/fs/cgroup/${c#name=}"
  done
  mount -t tmpfs tmpfs /run
  # The kubelet would change these settings for the whole machine, so it gets copies.
  for s in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    cat "/proc/sys/$s" >"/run/${s##*/}" && mount --bind "/run/${s##*/}" "/proc/sys/$s"
  done
  mount --make-rshared /
  ip link set lo up
  "$@" &
  wait $! # As the first process, this shell also reaps orphans.
  exit
fi
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  echo "The test's own Kubernetes needs cgroup v1. Name another cluster, as docs/contributing/testing.md shows." >&2
  exit 1
fi
groups=()
while IFS=: read -r _ c path; do
  [ -n "$c" ] || continue
  g=/sys/fs/cgroup/${c#name=}$path/box-$$
  mkdir "$g" && groups+=("$g")
  [ "$c" != cpuset ] || for f in cpus mems; do cat "$g/../cpuset.$f" >"$g/cpuset.$f"; done
  [ "$c" != cpu ] || echo 8192 >"$g/cpu.shares" # By default, all its processes together would weigh as much as one.
done </proc/self/cgroup
(
  for g in "${groups[@]}"; do echo $BASHPID >"$g/cgroup.procs"; done
  exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$0" --inside "$@"
) &
box=$!
clean_up() {
  kill -KILL $box 2>/dev/null || true
  for g in "${groups[@]}"; do
    for _ in $(seq 50); do
      find "$g" -depth -type d -delete 2>/dev/null && break
      sleep 0.2
    done
  done
}
trap clean_up EXIT
wait $box

#!/usr/bin/env bash
# Functions that operate a cluster over SSH, under systemd or Docker Compose. See docs/operations/maintenance.md.
#
# Source this file in the directory that holds "prod", which "spoolraft cluster prepare" has written, with the
# checkout in $REPO. The nodes run under Compose if prod was prepared with --compose.

# on NODE COMMAND... runs a command as root on a node's machine.
# shellcheck disable=SC2029 # The caller writes the remote command.
on() { ssh "root@$1" "${*:2}"; }

# others [NODE] lists all prepared nodes but this one.
others() {
  local directory
  for directory in prod/nodes/*; do
    [ "${directory##*/}" = "${1:-}" ] || echo "${directory##*/}"
  done
}

# spoolraft_on NODE ARGUMENT... runs spoolraft with a node's settings and data.
spoolraft_on() { "_$(_backend)_run" "$1" "$(printf '%q ' "${@:2}")"; }

# start_node NODE starts a node, unless it is running.
start_node() { "_$(_backend)_start" "$1"; }

# stop_node NODE stops a node, whatever the state of the others.
stop_node() { "_$(_backend)_stop" "$1"; }

# disable_node NODE stops a node and its backups for good, and keeps their files.
disable_node() { "_$(_backend)_disable" "$1"; }

# use_release RELEASE selects what upgrade installs. Under Compose, that is an image. Under systemd, it is a directory
# with a binary named spoolraft, and the default is the one in PATH. The choice is saved in prod.
use_release() { "_$(_backend)_use" "${1:?name an image or a directory}"; }

# install_node NODE [OPTION...] copies a node's files to its machine, and starts the node if it is stopped. It never
# restarts a node. The options are those of install.sh.
install_node() { _prepare && _copy "$@" && start_node "$1"; }

# install_all [OPTION...] installs every node, and fails afterwards if one of them failed.
install_all() {
  local node failed=0
  _prepare || return
  for node in $(others ""); do
    { _copy "$node" "$@" && start_node "$node"; } || failed=1
  done
  return $failed
}

# healthy [NODE] waits until all nodes are healthy, or all but this one. It fails after WAIT_SECONDS, or five minutes.
healthy() {
  local end=$((SECONDS + ${WAIT_SECONDS:-300})) problem
  until problem=$(_status --wait 1s 2>&1 >/dev/null) || _is_only_fault "${1:-}"; do
    if [ $SECONDS -ge $end ]; then
      echo "$problem" >&2
      return 1
    fi
    sleep 1
  done
}

# upgrade [NODE...] restarts each node in turn, or all nodes, with the selected release and the prepared files. It touches
# a node only while all others are healthy, and stops at the first that does not become healthy.
upgrade() {
  local node
  _prepare || return
  # shellcheck disable=SC2046 # A node's name is one word.
  [ $# -gt 0 ] || set -- $(others "")
  for node; do
    if ! { healthy "$node" && _copy "$node" --upgrade && "_$(_backend)_restart" "$node" && healthy; }; then
      echo "The upgrade stopped at $node. Correct the cause, and run upgrade again, with any broken node first." >&2
      return 1
    fi
  done
}

_backend() { if [ -e prod/compose.json ]; then echo compose; else echo systemd; fi; }

_copy() { "_$(_backend)_copy" "$@"; }

# _prepare checks the settings, and brings the nodes' files up to date. It prints only failures.
_prepare() {
  local output
  output=$(spoolraft cluster prepare prod "$@" 2>&1) || { echo "$output" >&2 && return 1; }
}

# _status asks the cluster of this directory, whichever context is in use.
_status() { spoolraft cluster status --context "$(cat prod/context 2>/dev/null || echo prod)" "$@"; }

# _is_only_fault NODE succeeds if this node is unhealthy, and all others are healthy voters.
_is_only_fault() {
  local status
  status=$(_status 2>/dev/null) || return
  [ -n "$1" ] && [ "$(awk 'in_table && !($2 ~ /^(leader|voter)$/ && $3 == "up") { print $1 } $1 == "NODE" { in_table = 1 }' <<<"$status" | uniq)" = "$1" ]
}

# _unpacked NODE COMMAND unpacks the archive on standard input into a temporary directory, and runs a command there.
_unpacked() { on "$1" "cd \$(mktemp -d) && trap \"rm -r \$PWD\" EXIT && tar -x && $2"; }

_systemd_run() { on "$1" "spoolraft $2"; }
_systemd_start() { on "$1" systemctl enable --now spoolraft; }
_systemd_stop() { on "$1" systemctl stop spoolraft; }
_systemd_restart() { on "$1" 'systemctl enable spoolraft && systemctl restart spoolraft'; }
_systemd_disable() { on "$1" 'systemctl disable --now spoolraft && systemctl disable --now spoolraft-backup.timer'; }

_systemd_use() {
  [ -f "$1/spoolraft" ] || { echo "$1 is no directory with a binary named spoolraft." >&2 && return 1; }
  (cd "$1" && pwd) >prod/release
}

_systemd_copy() {
  local release
  release=$(cat prod/release 2>/dev/null || dirname "$(command -v spoolraft)")
  [ -f "$release/spoolraft" ] || { echo "$release has no binary named spoolraft. Select one with use_release." >&2 && return 1; }
  tar -ch -C "$REPO" deploy -C "$release" spoolraft -C "$PWD/prod/nodes" "$1" |
    _unpacked "$1" "deploy/install.sh spoolraft $*"
}

_compose() { on "$1" "cd $1 && docker compose ${*:2}"; }
_compose_run() { _compose "$1" run --rm -T node "$2"; }
_compose_stop() { _compose "$1" stop node; }
_compose_restart() { _compose "$1" up -d --force-recreate --remove-orphans; }
_compose_disable() { _compose "$1" down; }
_compose_use() { _prepare --compose "$1"; }

# An existing container keeps its image. After its own disk was full, Docker may list a dead container as running,
# and then only "restart" starts it.
# shellcheck disable=SC2016 # The machine expands these.
_compose_start() {
  on "$1" "cd $1 &&" 'container=$(docker compose ps --all --quiet node) &&
    if [ -z "$container" ]; then docker compose up -d
    else pid=$(docker inspect --format "{{.State.Pid}}" $container) && { [ -d "/proc/$pid" ] || docker compose restart node; }; fi'
}

_compose_copy() {
  tar -ch -C "$REPO" deploy/install.sh -C "$PWD/prod/compose" "$1" | _unpacked "$1" "deploy/install.sh --compose $*"
}

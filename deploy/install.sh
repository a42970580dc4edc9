#!/bin/sh
# Installs a node on this machine, without starting it. Run it as root:
#
#   deploy/install.sh BINARY NODE_DIRECTORY
#
# "spoolraft cluster prepare" writes the node's directory. The script replaces certificates,
# but keeps every other file that is already installed, so it also serves to install renewed
# certificates. DESTDIR is put before every path.
set -eu

if [ $# -ne 2 ] || [ "${1##*/}" != spoolraft ] || [ ! -f "$1" ] || [ ! -f "$2/config.yaml" ]; then
  echo "usage: $0 BINARY NODE_DIRECTORY, where the binary is named spoolraft and the directory holds a config.yaml" >&2
  exit 2
fi
binary=$1 node=$2 deploy=$(dirname "$0")
bin=${DESTDIR:-}/usr/local/bin etc=${DESTDIR:-}/etc/spoolraft units=${DESTDIR:-}/etc/systemd/system

if [ -e "$etc/tls.key" ] && ! cmp -s "$node/tls.key" "$etc/tls.key"; then
  echo "$etc holds the private key of another node, so nothing was installed. To replace that node, uninstall it first." >&2
  exit 1
fi

# add MODE DIRECTORY FILE... installs the files that the directory lacks.
add() {
  mode=$1 directory=$2
  shift 2
  for file; do
    target=$directory/$(basename "$file")
    if [ ! -e "$target" ]; then
      install -D -m "$mode" "$file" "$target"
    elif ! cmp -s "$file" "$target"; then
      echo "kept $target, which differs from $file" >&2
    fi
  done
}

id spoolraft >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin spoolraft
add 755 "$bin" "$binary" "$deploy/spoolraft-backup"
add 644 "$units" "$deploy"/spoolraft*.service "$deploy"/spoolraft*.timer
install -d -m 750 "$etc"
install -m 644 "$node"/*.crt "$etc"
add 640 "$etc" "$node"/*
chgrp -R spoolraft "$etc"
systemctl daemon-reload

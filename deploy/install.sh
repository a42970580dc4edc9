#!/bin/sh
# Installs or updates a node on this machine, without starting it. Run it as root:
#
#   deploy/install.sh BINARY NODE_DIRECTORY [--upgrade]
#
# "spoolraft cluster prepare" writes the node's directory. The script replaces the certificates
# that prepare has issued, their keys, and the settings that prepare maintains. It keeps all other
# settings and key files. An outside certificate gives way only to a later outside one. With
# --upgrade the script also replaces the binary and the units, whether with later or earlier ones.
# DESTDIR is put before every path.
set -eu

if [ $# -lt 2 ] || [ $# -gt 3 ] || [ "${3:---upgrade}" != --upgrade ] || [ "${1##*/}" != spoolraft ] || [ ! -f "$1" ] || [ ! -f "$2/config.yaml" ]; then
  echo "usage: $0 BINARY NODE_DIRECTORY [--upgrade], where the binary is named spoolraft and the directory holds a config.yaml" >&2
  exit 2
fi
binary=$1 node=$2 upgrade=${3:-} deploy=$(dirname "$0")
bin=${DESTDIR:-}/usr/local/bin etc=${DESTDIR:-}/etc/spoolraft units=${DESTDIR:-}/etc/systemd/system

refuse() {
  echo "Nothing was installed, because $*" >&2
  exit 1
}

node_id() { sed -n 's/^node-id: *["'\'']\?\([[:alnum:]._-]*\).*/\1/p' "$1/config.yaml"; }

# The rules for certificates begin here. Both install.sh and kubernetes-secrets.sh contain them, because users
# copy these scripts singly. They need neither openssl nor a particular version of spoolraft.

# first_in FILE prints the PEM data of a file's first certificate.
first_in() { tr -d '\r\000' <"$1" | sed -n '/END CERT/q;/BEGIN CERT/,$p' | sed 1d; }

# serial_of FILE prints the first line of that data, which contains the serial number.
serial_of() { first_in "$1" | sed -n 1p; }

# text_of FILE prints the readable parts of the first certificate, such as its names and dates.
text_of() { first_in "$1" | base64 -d | LC_ALL=C tr -c ' -~' '\n'; }

# dates_of FILE prints the start and the end of its validity, in a form that can be sorted.
dates_of() { text_of "$1" | grep -oE '^[0-9]{12}Z' | sed 2q | tr -d '\n'; }

# trusts A B succeeds if directory A trusts the CA that signs in B, which is the first in its ca.crt.
trusts() { grep -qF "$(serial_of "$2/ca.crt")" "$1/ca.crt"; }

trust_each_other() { trusts "$1" "$2" && trusts "$2" "$1"; }

# is_prepared NODE_DIRECTORY FILE succeeds if "cluster prepare" has issued a certificate. A directory may have
# no list of them, so the names that the command gives count too.
is_prepared() {
  grep -qsxF "$(serial_of "$2")" "$1/.issued" || text_of "$2" | grep -qE 'spoolraft (API|cluster CA)'
}

# may_replace NODE_DIRECTORY NEW OLD succeeds if the TLS files in directory NEW may replace those in OLD. An outside
# certificate gives way only to another outside certificate, which must not be older.
may_replace() {
  if ! grep -qs 'BEGIN CERT' "$3/tls.crt" || is_prepared "$1" "$3/tls.crt"; then
    return 0
  fi
  [ -f "$2/tls.crt" ] && ! is_prepared "$1" "$2/tls.crt" &&
    printf '%s\n' "$(dates_of "$3/tls.crt")" "$(dates_of "$2/tls.crt")" | LC_ALL=C sort -c 2>/dev/null
}

# The rules for certificates end here.

if [ -e "$etc/config.yaml" ] && [ -e "$etc/tls.key" ]; then
  if [ "$(node_id "$etc")" != "$(node_id "$node")" ] || ! { trusts "$node" "$etc" || cmp -s "$node/gossip.keys" "$etc/gossip.keys"; }; then
    cmp -s "$node/tls.key" "$etc/tls.key" || refuse "$etc belongs to another node or cluster. To replace that node, uninstall it first."
  fi
  if may_replace "$node" "$node" "$etc" && ! trust_each_other "$etc" "$node" && systemctl is-active --quiet spoolraft; then
    refuse "this node has missed a step in the change of the CA, and would lose the nodes that missed it too. Stop the node, and install it again."
  fi
fi

# replace MODE GROUP FILE TARGET installs a file atomically, because a running node may read it.
replace() {
  install -D -m "$1" "$3" "$4.new"
  chgrp "$2" "$4.new"
  sync "$4.new"
  mv "$4.new" "$4"
}

# programs MODE DIRECTORY FILE... installs binaries or units.
programs() {
  mode=$1 directory=$2
  shift 2
  for file; do
    target=$directory/${file##*/}
    if cmp -s "$file" "$target"; then
      continue
    elif [ -e "$target" ] && [ -z "$upgrade" ]; then
      echo "kept $target, which differs from $file; --upgrade replaces it" >&2
    else
      [ ! -e "$target" ] || ln -f "$target" "$target.previous"
      replace "$mode" root "$file" "$target"
    fi
  done
}

# files DIRECTORY TARGET installs the files of one directory.
files() {
  kept=
  if ! may_replace "$node" "$1" "$2"; then
    kept=true
    echo "kept the certificate in $2, which cluster prepare did not issue; to replace it, delete its tls.crt first" >&2
  fi
  for file in "$1"/*; do
    target=$2/${file##*/}
    [ -f "$file" ] || continue
    # A link may lead to a file that another program renews.
    if [ -L "$target" ] && cmp -s "$file" "$target"; then continue; fi
    case $file in
    *.crt) [ -n "$kept" ] || replace 644 spoolraft "$file" "$target" ;;
    */tls.key) [ -n "$kept" ] || replace 640 spoolraft "$file" "$target" ;;
    *) [ -e "$target" ] || replace 640 spoolraft "$file" "$target" ;;
    esac
  done
}

# carry FILE PATTERN replaces the installed line that matches with the prepared one.
carry() {
  line=$(grep -s -m 1 "$2" "$node/$1" | sed 's/[&|\\]/\\&/g')
  [ -z "$line" ] || sed -i --follow-symlinks "s|$2.*|$line|" "$etc/$1"
}

# carry_addresses is like carry, but keeps a line that has none of the prepared addresses.
carry_addresses() {
  addresses=$(grep -s "$2" "$node/$1" | grep -o '[^", =]*:[0-9]\{4\}') || return 0
  if grep "$2" "$etc/$1" | grep -qF "$addresses"; then
    carry "$@"
  fi
}

id spoolraft >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin spoolraft
programs 755 "$bin" "$binary" "$deploy/spoolraft-backup"
programs 644 "$units" "$deploy"/spoolraft*.service "$deploy"/spoolraft*.timer
install -d -m 750 "$etc"
files "$node" "$etc"
# Without --separate-keys, the key for clients is prepared in .api. Either one is installed as api.
api=$node/api
[ -d "$api" ] || api=$node/.api
[ ! -d "$api" ] || files "$api" "$etc/api"
chgrp -R spoolraft "$etc"

carry_addresses backup.env '^SPOOLER_API='
carry_addresses config.yaml '^join: \[.*\]'
carry config.yaml '^expect: '
if grep -q '^tls: api' "$node/config.yaml"; then
  sed -E -i --follow-symlinks 's/^tls: \.([[:space:]]|$)/tls: api\1/' "$etc/config.yaml"
fi
if ! grep -q '^bootstrap:' "$etc/config.yaml" && grep -q '^bootstrap: manual' "$node/config.yaml"; then
  sed -i --follow-symlinks '/^expect:/a bootstrap: manual' "$etc/config.yaml"
fi
for file in "$node"/*; do
  [ -d "$file" ] || cmp -s "$file" "$etc/${file##*/}" || echo "kept the differences between $etc/${file##*/} and $file" >&2
done
systemctl daemon-reload

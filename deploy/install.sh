#!/bin/sh
# Installs or updates a node on this machine, without starting or restarting it. Run it as root:
#
#   deploy/install.sh BINARY NODE_DIRECTORY [--upgrade] [--overwrite]
#   deploy/install.sh --compose PROJECT_DIRECTORY [--upgrade] [--overwrite]
#
# "spoolraft cluster prepare" writes both kinds of directory. The script makes /etc/spoolraft, or the project in
# the home directory, equal to it. It refuses the directory of another node or cluster. It also refuses to undo a
# change that was made on this machine, unless you give --overwrite, and leaves files that it never installed.
#
# Under systemd, an outside certificate gives way only to a later outside one, and DESTDIR is put before every path.
# With --upgrade, the node's next start uses this binary and these units, or the project's image.
set -eu

usage() {
  echo "usage: $0 BINARY|--compose DIRECTORY [--upgrade] [--overwrite], where the binary is named spoolraft and cluster prepare has written the directory" >&2
  exit 2
}

[ $# -ge 2 ] || usage
binary=$1 source=${2%/} deploy=$(dirname "$0") upgrade='' overwrite=''
shift 2
for option; do
  case $option in
  --upgrade) upgrade=true ;;
  --overwrite) overwrite=true ;;
  *) usage ;;
  esac
done

under_compose() { [ "$binary" = --compose ]; }

# The files go from source to target. Within them, node and etc hold the node's config.yaml.
if under_compose; then
  target=$HOME/${source##*/}
  node=$source/private/node etc=$target/private/node
else
  if [ "${binary##*/}" != spoolraft ] || [ ! -f "$binary" ]; then usage; fi
  target=${DESTDIR:-}/etc/spoolraft
  node=$source etc=$target
fi
[ -f "$node/config.yaml" ] || usage
record=$target/.installed # the checksums of the files that the last run has installed

refuse() {
  echo "Nothing was installed, because $*" >&2
  exit 1
}

node_id() { sed -n 's/^node-id: *["'\'']\?\([[:alnum:]._-]*\).*/\1/p' "$1/config.yaml"; }

compose() { (cd "$target" && docker compose "$@"); }

is_running() {
  if under_compose; then [ -n "$(compose ps --quiet node)" ]; else systemctl is-active --quiet spoolraft; fi
}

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

check_identity() {
  [ -e "$etc/config.yaml" ] && [ -e "$etc/tls.key" ] || return 0
  if [ "$(node_id "$etc")" != "$(node_id "$node")" ] || ! { trusts "$node" "$etc" || cmp -s "$node/gossip.keys" "$etc/gossip.keys"; }; then
    cmp -s "$node/tls.key" "$etc/tls.key" || refuse "$target belongs to another node or cluster. To replace that node, uninstall it first."
  fi
  if { under_compose || may_replace "$node" "$node" "$etc"; } && ! trust_each_other "$etc" "$node" && is_running; then
    refuse "this node has missed a step in the change of the CA, and would lose the nodes that missed it too. Stop the node, and install it again."
  fi
}

# files_in DIRECTORY lists its files by their relative paths, apart from those that follow the rules for certificates.
files_in() {
  [ -d "$1" ] || return 0
  (cd "$1" && find -L . -type f) | cut -c 3- | grep -vxE '\.installed|\.issued|(\.?api/)?(tls\.crt|tls\.key|ca\.crt)' | sort
}

recorded_files() { [ ! -f "$record" ] || cut -c 67- "$record"; }

# chosen_lines prints the lines of its input that are neither comments nor maintained by "cluster prepare".
chosen_lines() {
  addresses=$(grep -hsE '^(join: |SPOOLER_API=)' "$node/config.yaml" "$node/backup.env" | grep -o '[^", =]*:[0-9]\{4\}' || echo '#')
  grep -vE '^[[:space:]]*(#|$)|^expect: |^bootstrap: manual|^tls: (\.|api)([[:space:]]|$)' | grep -vF "$addresses"
}

has_lines_beyond() { chosen_lines | grep -vxFf "$1" >/dev/null; }

# was_changed_here FILE succeeds if installing would undo a change to this machine's file.
was_changed_here() {
  if [ ! -f "$target/$1" ] || cmp -s "$source/$1" "$target/$1"; then
    return 1
  elif [ -f "$record" ]; then
    [ "$(grep -cxF "$(cd "$target" && sha256sum "$1")" "$record")" = 0 ]
  elif under_compose; then # A project without a record is a plain copy.
    return 1
  elif [ "$1" = backup.env ]; then
    has_lines_beyond "$source/$1" <"$target/$1"
  elif [ "$1" = config.yaml ]; then
    has_lines_beyond "$source/$1" <"$target/$1" || sed '/^# BEGIN a copy of /,$d' "$source/$1" | has_lines_beyond "$target/$1"
  fi
}

check_changes() {
  changed=$({ files_in "$source" && recorded_files; } | sort -u | while IFS= read -r file; do
    if was_changed_here "$file"; then printf ' %s' "$target/$file"; fi
  done)
  [ -z "$changed" ] || refuse "these files may have been changed on this machine:$changed. Make the same changes in the prepared directory," \
    "whose settings.yaml takes the settings, and install again. To discard the changes, add --overwrite."
}

# replace MODE GROUP FILE TARGET installs a file atomically, because a running node may read it.
replace() {
  install -D -m "$1" "$3" "$4.new"
  chgrp "$2" "$4.new"
  sync "$4.new"
  mv "$4.new" "$4"
}

# mirror GROUP installs the prepared files, deletes those that are no longer prepared, and records the result.
mirror() {
  files_in "$source" | while IFS= read -r file; do
    mode=640
    if under_compose; then mode=$(stat -L -c %a "$source/$file"); fi
    cmp -s "$source/$file" "$target/$file" || replace "$mode" "$1" "$source/$file" "$target/$file"
  done
  files_in "$target" | while IFS= read -r file; do
    if [ -f "$source/$file" ]; then
      continue
    elif [ "${file%%/*}" = private ] || recorded_files | grep -qxF "$file"; then
      rm "$target/$file"
    else
      echo "kept $target/$file, which is not among the prepared files, so a new machine would lack it" >&2
    fi
  done
  files_in "$source" | while IFS= read -r file; do (cd "$source" && sha256sum "$file"); done >"$record.new"
  mv "$record.new" "$record"
}

# programs MODE DIRECTORY FILE... installs binaries or units.
programs() {
  mode=$1 directory=$2
  shift 2
  for file; do
    program=$directory/${file##*/}
    if cmp -s "$file" "$program"; then
      continue
    elif [ -e "$program" ] && [ -z "$upgrade" ]; then
      echo "kept $program, which differs from $file; --upgrade replaces it" >&2
    else
      [ ! -e "$program" ] || ln -f "$program" "$program.previous"
      replace "$mode" root "$file" "$program"
    fi
  done
}

# certificates DIRECTORY TARGET installs the TLS files of one directory.
certificates() {
  if ! may_replace "$node" "$1" "$2"; then
    echo "kept the certificate in $2, which cluster prepare did not issue; to replace it, delete its tls.crt first" >&2
    return
  fi
  for file in ca.crt tls.crt tls.key; do
    mode=644
    [ $file != tls.key ] || mode=640
    # An equal file stays, because it may be a link to one that another program renews.
    [ ! -f "$1/$file" ] || cmp -s "$1/$file" "$2/$file" || replace $mode spoolraft "$1/$file" "$2/$file"
  done
}

install_service() {
  id spoolraft >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin spoolraft
  programs 755 "${DESTDIR:-}/usr/local/bin" "$binary" "$deploy/spoolraft-backup"
  programs 644 "${DESTDIR:-}/etc/systemd/system" "$deploy"/spoolraft*.service "$deploy"/spoolraft*.timer
  install -d -m 750 "$etc"
  certificates "$node" "$etc"
  # Without separate keys, the key for clients is prepared in .api. Either one is installed as api.
  api=$node/api
  [ -d "$api" ] || api=$node/.api
  [ ! -d "$api" ] || certificates "$api" "$etc/api"
  mirror spoolraft
  chgrp -R spoolraft "$etc"
  systemctl daemon-reload
  if grep -qs '^BACKUP_TO=' "$etc/backup.env"; then
    systemctl enable --now spoolraft-backup.timer
  fi
}

# backup_inputs prints what the service "backup" reads only when it starts.
backup_inputs() { cat "$target/backup.env" "$target/private/trusted/ca.crt" 2>/dev/null || true; }

install_project() {
  before=$(backup_inputs)
  install -d -m 700 "$target" "$target/private" # Everybody may read the keys inside, but not enter.
  mirror root
  # This removes only a stopped container, so that the next start creates one with the project's image.
  [ -z "$upgrade" ] || compose rm --force node >&2
  if [ "$(backup_inputs)" != "$before" ] && [ -n "$(compose ps --all --quiet backup 2>/dev/null)" ]; then
    compose up -d backup
  fi
}

check_identity
[ -n "$overwrite" ] || check_changes
if under_compose; then install_project; else install_service; fi

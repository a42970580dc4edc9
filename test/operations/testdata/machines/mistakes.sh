# An operator's ordinary mistakes with a prepared cluster, under systemd or Compose. Each function needs a healthy
# cluster with the nodes n1 to n3 and the queue orders, and leaves one. It prints what went wrong, and nothing else.
# NEW is the release that the cluster runs, and BROKEN one that does not start.

# succeeds COMMAND... and fails TEXT COMMAND... print a command's output only if it ends in the other way.
succeeds() { "$@" >mistake.log 2>&1 || { echo "failed: $*" && cat mistake.log; }; }
fails() { if "${@:2}" >mistake.log 2>&1 || ! grep -q "$1" mistake.log; then echo "not refused with \"$1\": ${*:2}" && cat mistake.log; fi; }

# paste_from PAGE HEADING runs the first block of commands below a heading of the manual.
paste_from() {
  eval "$(sed -n "/^#* $2\$/,\$p" "$REPO/docs/operations/$1" | sed -n '/^```$/q;/^```console/,$p' | sed -n 's/^\$ //p;/^    /p')"
}

processes_of() {
  local node
  for node; do
    if [ -e prod/compose.json ]; then
      on "$node" docker inspect -f '{{.State.Pid}}' "spoolraft-$node-node-1"
    else
      on "$node" 'cat /etc/systemd/system/spoolraft.service.running/pid'
    fi
  done
}

# beside_config NODE COMMAND runs a command in the directory of a machine's config.yaml.
beside_config() {
  if [ -e prod/compose.json ]; then on "$1" "cd $1/private/node && $2"; else on "$1" "cd /etc/spoolraft && $2"; fi
}

state_of() {
  local node
  for node; do processes_of "$node" && beside_config "$node" 'find . -type f | sort | xargs cksum'; done
}

renew_after_a_stopped_rollout() (
  before=$(processes_of n2 n3)
  succeeds use_release "$BROKEN"
  WAIT_SECONDS=8 fails 'stopped at n1' upgrade
  succeeds paste_from tls.md 'Renew certificates'
  WAIT_SECONDS=2 fails 'stopped at n2' upgrade n2
  [ "$(processes_of n2 n3)" = "$before" ] || echo "a healthy node was restarted"
  beside_config n2 'cat tls.crt' | cmp - prod/nodes/n2/tls.crt
  succeeds spoolraft cluster status
  succeeds use_release "$NEW"
  succeeds upgrade n1
)

write_an_invalid_setting() {
  local before node
  before=$(state_of n1 n2 n3)
  echo 'max-payload: 4MiB' >>prod/settings.yaml
  fails 'settings.yaml:.*4MiB' install_all
  fails 'settings.yaml:.*4MiB' upgrade
  sed -i 's|^max-payload.*|data: /srv/other|' prod/settings.yaml
  fails 'would have no effect' install_node n1
  [ "$(state_of n1 n2 n3)" = "$before" ] || echo "a machine was changed"
  sed -i /^data/d prod/settings.yaml
  succeeds paste_from maintenance.md 'Change a setting'
  head -c 2000000 /dev/zero >large
  succeeds spoolraft queue create large
  for node in $(sed -n 's/^SPOOLER_API=//p' prod/nodes/n1/backup.env | tr , ' '); do
    SSL_CERT_FILE=prod/ca.crt succeeds spoolraft send large --file large --api "$node" --key "$(cat prod/admin.key)"
  done
}

install_another_cluster() {
  local before options=()
  before=$(state_of n1 n2 n3)
  [ ! -e prod/compose.json ] || options=(--compose "$NEW")
  mkdir staging
  (
    cd staging || exit
    succeeds spoolraft cluster prepare prod n1="${NETWORK}1" n2="${NETWORK}2" n3="${NETWORK}3" --context staging "${options[@]}"
    fails 'another node or cluster' install_all
    fails 'another node or cluster' install_node n1 --upgrade --overwrite
    WAIT_SECONDS=1 fails 'stopped at n1' upgrade # The context in use is that of the healthy cluster.
  )
  [ "$(state_of n1 n2 n3)" = "$before" ] || echo "a machine was changed"
}

delete_a_file() {
  mkdir prod/nodes/n1/secrets
  echo secret >'prod/nodes/n1/secrets/an old one'
  succeeds install_node n1
  succeeds beside_config n1 'test -f "secrets/an old one"'
  rm -r prod/nodes/n1/secrets
  succeeds install_node n1
  succeeds beside_config n1 'test ! -e "secrets/an old one"'
}

revoke_a_key_on_the_machine() {
  local before
  beside_config n2 'sed -i /name=backup/d keys'
  before=$(state_of n2)
  fails 'changed on this machine: .*/keys' install_node n2
  [ "$(state_of n2)" = "$before" ] || echo "the key was brought back"
  succeeds install_node n2 --overwrite
  beside_config n2 'cat keys' | cmp - prod/nodes/n2/keys
}

restore_from_the_page() { succeeds paste_from recovery.md 'From a backup'; }

lose_the_directory() {
  local options=()
  [ ! -e prod/compose.json ] || options=(--compose "$NEW" --compose-data /srv/spoolraft)
  mv prod lost
  succeeds spoolraft cluster prepare prod n1="${NETWORK}1" n2="${NETWORK}2" n3="${NETWORK}3" --context again "${options[@]}"
  succeeds spoolraft context use again
  succeeds paste_from maintenance.md 'Replace a lost directory'
}

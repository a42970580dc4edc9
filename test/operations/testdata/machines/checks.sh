# The faults and checks that TestSequences puts between the runbooks. A check prints nothing if it passes.

eventually() {
  local end=$((SECONDS + 120))
  until "$@" >last-check.log 2>&1; do
    [ $SECONDS -lt $end ] || { echo "never true: $*" && return 1; }
    sleep 0.3
  done
}

# responds NODE PATH TEXT
responds() { curl -sS --cacert prod/ca.crt -H "Authorization: Bearer $(cat prod/admin.key)" "https://$NETWORK${1#n}:8443$2" | tee /dev/stderr | grep -q "$3"; }

is_ready() { responds "$1" /readyz '"ready":true'; }

well() { spoolraft cluster status --wait 1m | tee /dev/stderr | grep -q "is well: .* $1 of $1 voters"; }

# all_have COUNT NODE... checks that the nodes are the voters of one cluster, and that each has the messages.
all_have() {
  local node
  for node in "${@:2}"; do
    eventually responds "$node" '/v1/spools/default/queues/orders?consistency=stale' "\"total\":$1," || return
    eventually responds "$node" /v1/cluster "\"votersWell\":$(($# - 1))," || return
  done
  eventually well $(($# - 1))
}

# presents NODE FILE checks that clients get this prepared certificate of the node.
presents() {
  curl -sS --cacert prod/ca.crt -o /dev/null -w '%{certs}' "https://$NETWORK${1#n}:8443/healthz" | grep -qF "$(sed -n 2p "prod/nodes/$1/$2")"
}

lose_disk() { on "$1" 'systemctl kill spoolraft && rm -r /var/lib/spoolraft'; }

# refuses NODE TEXT restarts a node, which must exit with this text.
refuses() {
  on "$1" systemctl stop spoolraft
  : >"$NETWORK${1#n}.log"
  on "$1" systemctl start spoolraft
  eventually on "$1" '! systemctl is-active spoolraft' && eventually grep "$2" "$NETWORK${1#n}.log"
}

# use_subdirectory NODE puts a machine's data in a subdirectory of the usual place. It runs before
# the manual defines "on".
use_subdirectory() {
  ssh "root@$NETWORK${1#n}" 'mkdir -p /etc/spoolraft && printf "SPOOLRAFT_DATA=%s\n" /var/lib/spoolraft/recovered > /etc/spoolraft/environment'
}

processes() { cat machines/*/etc/systemd/system/*.running/pid; }

# waits_for_health NODE... checks that an upgrade or a rollback restarts no node of an unhealthy cluster.
waits_for_health() (
  before=$(processes)
  eval 'healthy() { false; }'
  upgrade "$@"
  [ "$(processes)" = "$before" ] || echo "a node was restarted"
)

#!/bin/sh
# Creates or updates the chart's secrets from a directory of "spoolraft cluster prepare". An update
# changes only TLS files, so it cannot bring back an API, gossip or SQS key that you have revoked.
# An outside certificate gives way only to a later outside one.
set -eu
nodes=${1:?usage: kubernetes-secrets.sh DIRECTORY [NAMESPACE]}/nodes
namespace=${2:-}

set -- "$nodes"/*-0
first=$1
if [ $# -ne 1 ] || [ ! -d "$first" ]; then
  echo "No secret was changed, because the nodes in $nodes must have the names of the pods, such as spoolraft-0." >&2
  exit 2
fi
name=$(basename "$first" -0)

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

stored=$(mktemp -d)
trap 'rm -r "$stored"' EXIT

# load NAME copies the certificates of a secret to $stored. The files are empty if it has none.
load() {
  for kind in tls ca; do
    encoded=$(kubectl get secret "$1" --namespace="$namespace" --ignore-not-found --output="jsonpath={.data.$kind\.crt}")
    printf %s "$encoded" | base64 -d >"$stored/$kind.crt"
  done
}

# save NAME DIRECTORY FILE...
save() {
  secret=$1 directory=$2
  shift 2
  for file; do
    shift
    set -- "$@" "--from-file=$directory/$file"
  done
  manifest=$(kubectl create secret generic "$secret" --namespace="$namespace" --dry-run=client --output=json "$@")
  # A client-side apply would copy the keys into an annotation.
  printf '%s\n' "$manifest" | kubectl apply --namespace="$namespace" --server-side --field-manager=spoolraft --force-conflicts --filename=-
}

# save_certificate NAME DIRECTORY NODE_DIRECTORY
save_certificate() {
  load "$1"
  if may_replace "$3" "$2" "$stored"; then
    save "$1" "$2" tls.crt tls.key ca.crt
  else
    echo "The secret $1 was kept, because cluster prepare did not issue its certificate. To replace it, delete it first." >&2
  fi
}

has_pods() {
  replicas=$(kubectl get statefulset "$name" --namespace="$namespace" --ignore-not-found --output='jsonpath={.spec.replicas}') || return 0
  [ "${replicas:-0}" -gt 0 ]
}

# drops_a_ca NEW OLD succeeds if directory OLD trusts a CA that NEW does not.
drops_a_ca() { tr -d '\r' <"$2/ca.crt" | sed -n '/BEGIN CERT/{n;p;}' | while read -r serial; do grep -qF "$serial" "$1/ca.crt" || echo "$serial"; done | grep -q .; }

# predates_its_secret POD succeeds if a running pod may have an earlier key than its secret.
predates_its_secret() {
  created=$(kubectl get pods --namespace="$namespace" --field-selector="metadata.name=$1,status.phase=Running" --output='jsonpath={.items[*].metadata.creationTimestamp}') || exit
  saved=$(kubectl get secret "$1" --namespace="$namespace" --output='jsonpath={.metadata.managedFields[?(@.manager=="spoolraft")].time}') || exit
  [ -n "$created" ] && ! printf '%s\n' "$saved" "$created" | LC_ALL=C sort -c 2>/dev/null
}

for node in "$nodes/$name"-*; do
  load "${node##*/}"
  if [ -s "$stored/ca.crt" ] && may_replace "$node" "$node" "$stored" && ! trust_each_other "$stored" "$node" && has_pods; then
    echo "No secret was changed, because ${node##*/} has missed a step in the change of the CA, or belongs to another cluster. The pods would reject each other." \
      "To go on with an outage, scale the stateful set $name to 0, run this script again, and scale it back." >&2
    exit 1
  fi
  if may_replace "$node" "$node" "$stored" && drops_a_ca "$node" "$stored" && has_pods && predates_its_secret "${node##*/}"; then
    echo "No secret was changed, because ${node##*/} may still use a key of the CA that this step removes." \
      "Run \"kubectl rollout restart statefulset $name\", wait for \"kubectl rollout status statefulset $name\", and run this script again." >&2
    exit 1
  fi
done

existing=$(kubectl get secret "$name" --namespace="$namespace" --ignore-not-found --output=name)
if [ -z "$existing" ]; then
  kubectl create secret generic "$name" --namespace="$namespace" \
    --from-file="$first/keys" --from-file="$first/gossip.keys" --from-file="$first/sqs.keys"
fi
load "$name-0"
if [ -z "$existing" ] || may_replace "$first" "$first" "$stored"; then
  save "$name" "$first" ca.crt
fi
api=$first/api
[ -d "$api" ] || api=$first/.api
if [ -d "$api" ]; then
  save_certificate "$name-api" "$api" "$first"
else
  echo "The secret $name-api was left out. If clientTLSSecret names it, run spoolraft cluster prepare with --renew, and then this script again." >&2
fi
for node in "$nodes/$name"-*; do
  save_certificate "${node##*/}" "$node" "$node"
done

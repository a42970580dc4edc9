#!/bin/sh
# Creates or updates the chart's secrets from a directory of "spoolraft cluster prepare". An update
# changes only TLS files, so it cannot bring back an API, gossip or SQS key that you have revoked.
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

existing=$(kubectl get secret "$name" --namespace="$namespace" --ignore-not-found --output=name)
if [ -z "$existing" ]; then
  kubectl create secret generic "$name" --namespace="$namespace" \
    --from-file="$first/keys" --from-file="$first/gossip.keys" --from-file="$first/sqs.keys"
fi
save "$name" "$first" ca.crt
api=$first/api
[ -d "$api" ] || api=$first/.api
if [ -d "$api" ]; then
  save "$name-api" "$api" tls.crt tls.key ca.crt
else
  echo "The secret $name-api was left out. If clientTLSSecret names it, run spoolraft cluster prepare with --renew, and then this script again." >&2
fi
for node in "$nodes/$name"-*; do
  save "${node##*/}" "$node" tls.crt tls.key ca.crt
done

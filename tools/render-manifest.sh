#!/bin/sh
# Prints deploy/kubernetes.yaml, which is generated from the Helm chart.
set -eu
cd "$(dirname "$0")/../deploy"
cat <<'END'
# A three-node cluster with encrypted peer traffic. Create the secrets and set your image
# first. See docs/operations/kubernetes.md.
#
# "make manifest" generates this file from the chart in deploy/helm.
END
# Versions of Helm differ in their blank lines.
manifest=$("${HELM:-helm}" template spoolraft helm --namespace default --values helm/manifest-values.yaml --kube-version 1.30.0)
printf '%s\n' "$manifest" | sed '/^# Source: /d; /^$/d'

{{/*
Refuses a change that would endanger the quorum. Lookups find nothing under "helm template", and a
rollback renders nothing, so those rely on the pods' preStop hook.
*/}}
{{- define "spoolraft.check" -}}
{{- if eq (toString .Values.enabled) "false" }}
  {{- fail "enabled is false, but the parent's Chart.yaml does not use it: add \"condition: spoolraft.enabled\" to the dependency" }}
{{- end }}
{{- $live := dict }}
{{- if not .Values.skipChecks }}
  {{- $live = lookup "apps/v1" "StatefulSet" .namespace .name }}
{{- end }}
{{- $strategy := dig "spec" "updateStrategy" dict $live }}
{{- if and .Values.partition (or .Values.maintenance (eq (get $strategy "type") "OnDelete")) }}
  {{- fail "set partition to 0 until maintenance is over, because all pods must return with the image that restores the data" }}
{{- end }}

{{- if and $live (not .Values.maintenance) }}
  {{- $replicas := int .Values.replicas }}
  {{- $unready := list }}
  {{- range $i := until (int (max $replicas $live.spec.replicas)) }}
    {{- $name := print $.name "-" $i }}
    {{- $pod := lookup "v1" "Pod" $.namespace $name }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
    {{- end }}
    {{- if and (ge $i $replicas) $ready }}
      {{- fail (printf "nothing was changed, because %s still votes: run \"spoolraft cluster remove %[1]s\" before you lower replicas" $name) }}
    {{- else if and (lt $i $replicas) (not $ready) }}
      {{- $unready = append $unready $name }}
    {{- end }}
    {{- if and (ge $i (int $live.spec.replicas)) (not $.Values.issuer.name) (not (lookup "v1" "Secret" $.namespace $name)) }}
      {{- fail (printf "nothing was changed, because the secret %s is missing: create it before you raise replicas, or set skipChecks=true" $name) }}
    {{- end }}
  {{- end }}

  {{- /* An update starts with the last pod and waits for it, but ignores the pods before it. */}}
  {{- $changed := ne .checksum (dig "metadata" "annotations" "spoolraft/pod-checksum" "" $live) }}
  {{- $partition := int (dig "rollingUpdate" "partition" $replicas $strategy) }}
  {{- $first := sub (ternary $replicas (min $replicas $partition) $changed) 1 }}
  {{- $stopsReadyPod := and (ge $first (int .Values.partition)) (not (has (print .name "-" $first) $unready)) }}
  {{- if and $stopsReadyPod (eq (len $unready) (div (sub $replicas 1) 2)) }}
    {{- fail (printf "nothing was changed, because a restart would break the quorum while these pods are not ready: %s. Repair them first. If this upgrade is the repair, set skipChecks=true and then delete them" (join ", " $unready)) }}
  {{- end }}
{{- end }}
{{- end }}

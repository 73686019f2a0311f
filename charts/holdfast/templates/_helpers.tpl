{{/* The name of the release's objects. The limit leaves space for the suffixes that a StatefulSet adds to it. */}}
{{- define "holdfast.name" -}}
{{- ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain of the pods, which the headless service provides. */}}
{{- define "holdfast.podDomain" -}}
{{ include "holdfast.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "holdfast.selectorLabels" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The metadata of an object that is named after the release. */}}
{{- define "holdfast.metadata" -}}
name: {{ include "holdfast.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "holdfast.labels" . | nindent 2 }}
{{- end -}}

{{/* The fields that both containers have in common. */}}
{{- define "holdfast.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
{{- end -}}

{{/* The config that all nodes share. The StatefulSet adds the node id and the listeners. */}}
{{- define "holdfast.serverProperties" -}}
{{- $name := include "holdfast.name" . -}}
{{- $voters := list -}}
{{- range until (int .Values.replicas) -}}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . (include "holdfast.podDomain" $)) -}}
{{- end -}}
{{- /* A derived id lets a new installation of the same release use the volumes of the previous one. */ -}}
{{- $derivedId := printf "%s/%s" .Release.Namespace $name | sha256sum | trunc 16 | b64enc | trimSuffix "==" -}}
{{- $fixed := dict
  "holdfast.cluster.id" (.Values.clusterId | default $derivedId)
  "process.roles" "broker,controller"
  "controller.listener.names" "CONTROLLER"
  "controller.quorum.voters" (join "," $voters)
  "log.dirs" "/var/lib/kafka/data/logs"
-}}
{{- range concat (keys $fixed) (list "node.id" "broker.id" "listeners" "advertised.listeners" "holdfast.admin.address") -}}
  {{- if hasKey $.Values.config . -}}
    {{- fail (printf "The chart sets %s itself. Remove it from `config`." .) -}}
  {{- end -}}
{{- end -}}
{{- $replicationFactor := min 3 .Values.replicas -}}
{{- $defaults := dict
  "holdfast.profile" "durable"
  "default.replication.factor" $replicationFactor
  "offsets.topic.replication.factor" $replicationFactor
  "transaction.state.log.replication.factor" $replicationFactor
  "transaction.state.log.min.isr" (min 2 .Values.replicas)
  "share.coordinator.state.topic.replication.factor" $replicationFactor
  "share.coordinator.state.topic.min.isr" (min 2 .Values.replicas)
  "group.initial.rebalance.delay.ms" 3000
  "controller.quorum.auto.join.enable" true
-}}
{{- range $key, $value := mergeOverwrite $defaults .Values.config $fixed -}}
{{- /* Helm reads numbers as floats and would print 1000000 as 1e+06. toJson does not. */ -}}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) }}
{{ end -}}
{{- end -}}

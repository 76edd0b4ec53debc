{{/*
The name of the nodes' StatefulSet, with which all other names begin. A dependency adds its own name or alias, because the release's name
belongs to the application. But a cluster that already runs under the release's name keeps it, unless it belongs to another alias.
*/}}
{{- define "understudy.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if not (or .Values.fullnameOverride .Chart.IsRoot) }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $isCluster := eq (dig "spec" "serviceName" "" $set) (print $name "-nodes") }}
  {{- $owner := dig "metadata" "annotations" "understudy/chart" .Chart.Name $set }}
  {{- if not (and $isCluster (eq $owner .Chart.Name)) }}
    {{- $name = printf "%s-%s" $name .Chart.Name }}
  {{- end }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The pod of a Job cannot change, so the Job's name ends with a hash of that pod. */}}
{{- define "understudy.hash" -}}
{{ sha256sum . | trunc 8 }}
{{- end }}

{{/* Identifies what is being applied. The roller starts again when it changes, and waits until the StatefulSets have it too. */}}
{{- define "understudy.rollout" -}}
{{ print .Release.Revision (include "understudy.nodesSpec" .) (include "understudy.archiveSpec" .) | include "understudy.hash" }}
{{- end }}

{{/* The metadata of an object. The argument has the keys chart and name, and optionally labels, annotations and isGlobal. */}}
{{- define "understudy.metadata" -}}
metadata:
  name: {{ toYaml .name }}
  {{- if not .isGlobal }}
  namespace: {{ quote .chart.Release.Namespace }}
  {{- end }}
  {{- with merge (dict) (.labels | default dict) (.chart.Values.commonLabels | default dict) }}
  labels: {{ toJson . }}
  {{- end }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The metadata of a pod. The argument has the keys chart, name and annotations. */}}
{{- define "understudy.podMetadata" -}}
{{- $values := .chart.Values -}}
metadata:
  labels: {{ merge (dict "app.kubernetes.io/name" .name) ($values.podLabels | default dict) ($values.commonLabels | default dict) | toJson }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "understudy.pod" -}}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openshift }}
{{- $security = merge $security (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
{{- end }}
{{- range $field, $value := .Values.podSecurityContext }}
{{- $_ := set $security $field $value }}
{{- end -}}
enableServiceLinks: false
securityContext: {{ toJson $security }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields of the pods that are not nodes. They run on the same machines, but rules about other pods are meant for the nodes. */}}
{{- define "understudy.helperPod" -}}
{{ include "understudy.pod" . }}
{{- with (.Values.affinity | default dict).nodeAffinity }}
affinity: {nodeAffinity: {{ toJson . }}}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "understudy.container" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The resources of a container that holds data. The argument is a list of the chart's context, the CPU request and the memory. */}}
{{- define "understudy.largeResources" -}}
{requests: {cpu: {{ index . 1 | quote }}, memory: {{ last . }}}, limits: {memory: {{ last . }}
{{- with (first .).Values.cpuLimit }}, cpu: {{ quote . }}{{ end }}}}
{{- end }}

{{/* The resources of any other container, with the same argument. The value helpers overrides the CPU request and the memory. */}}
{{- define "understudy.smallResources" -}}
{{- $given := (first .).Values.helpers | default dict }}
{{- include "understudy.largeResources" (list (dict "Values" $given) ($given.cpu | default (index . 1)) ($given.memory | default (last .))) }}
{{- end }}

{{- define "understudy.secretName" -}}
{{ .Values.existingSecret | default (include "understudy.name" .) }}
{{- end }}

{{/* The variables, mounts and volumes of the secret and the certificate. */}}
{{- define "understudy.credentialsEnv" -}}
- {name: UNDERSTUDY_SECRET_FILE, value: /etc/understudy/secret}
- {name: UNDERSTUDY_SECRET_STRICT, value: "true"}
{{- if .Values.tlsSecret }}
- {name: UNDERSTUDY_TLS_CERT, value: /etc/understudy-tls/tls.crt}
- {name: UNDERSTUDY_TLS_KEY, value: /etc/understudy-tls/tls.key}
- {name: UNDERSTUDY_TLS_CA, value: /etc/understudy-tls/ca.crt}
{{- end }}
{{- end }}

{{- define "understudy.credentialsMounts" -}}
- {name: secret, mountPath: /etc/understudy, readOnly: true}
{{- if .Values.tlsSecret }}
- {name: tls, mountPath: /etc/understudy-tls, readOnly: true}
{{- end }}
{{- end }}

{{/* With mayBeMissing in the context, the pod starts before the Secrets exist. A parent chart may create them after the hooks. */}}
{{- define "understudy.credentialsVolumes" -}}
- name: secret
  secret:
    secretName: {{ include "understudy.secretName" . | quote }}
    defaultMode: 0440
    {{- if .mayBeMissing }}
    optional: true
    {{- end }}
{{- with .Values.tlsSecret }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440{{ if $.mayBeMissing }}, optional: true{{ end }}}
{{- end }}
{{- end }}

{{- define "understudy.accountVolume" -}}
- name: account # only the init container gets the token
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
      - downwardAPI:
          items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
{{- end }}

{{/* The variables with which a subcommand reaches the nodes. */}}
{{- define "understudy.clientEnv" -}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: UNDERSTUDY_ADDR, value: "{{ include "understudy.name" . }}-nodes.$(NAMESPACE).svc:7100"}
{{ include "understudy.credentialsEnv" . }}
{{- end }}

{{/* The specification of a claim. The argument is a list of the chart's context and the size. */}}
{{- define "understudy.claim" -}}
accessModes: [ReadWriteOnce]
resources:
  requests: {storage: {{ last . }}}
{{- with (first .).Values.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The number of bytes in a quantity, such as 0.5Gi. Kubernetes stores a fraction of a byte with the unit m. */}}
{{- define "understudy.bytes" -}}
{{- $units := dict "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $number := regexFind "^[0-9.]+" . }}
{{- get $units (trimPrefix $number .) | default 1 | mulf $number | ceil | int64 }}
{{- end }}

{{/* A warning, unless a volume can hold the data twice: as the last snapshot, and as the next one. */}}
{{- define "understudy.storageWarning" -}}
{{- $data := div (include "understudy.bytes" .Values.memory) 2 }}
{{- $limit := (include "understudy.givenEnv" . | fromJson).UNDERSTUDY_MAX_MEMORY | default "" | nospace | upper }}
{{- $number := regexFind "^[0-9.]+" $limit }}
{{- if float64 $number }}
{{- $unit := regexFind "[KMGTB]" $limit | default (ternary "B" "M" (gt (float64 $number) 1048576.0)) }}
{{- $data = printf "%s%si" $number $unit | include "understudy.bytes" | min $data }}
{{- end }}
{{- if lt (include "understudy.bytes" .Values.storage | int64) (mul $data 2) -}}
Warning: storage is {{ .Values.storage }}, but memory={{ .Values.memory }} allows {{ div $data 1048576 }}Mi of data, so the disks can fill first.
{{- printf " Raise storage to %dGi, or lower memory or env.UNDERSTUDY_MAX_MEMORY." (divf (mul $data 3) 1073741824 | addf 0.5 | ceil | int) }}
{{- end }}
{{- end }}

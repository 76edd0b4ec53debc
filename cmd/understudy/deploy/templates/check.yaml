{{- /*
This job runs before Helm or Argo CD applies anything. It also creates the secret, because a template would draw a new value each time.
*/ -}}
{{- define "understudy.checkPod" -}}
{{- $name := include "understudy.name" . -}}
{{ include "understudy.podMetadata" (dict "chart" . "name" (print $name "-check") "annotations" .Values.jobAnnotations) }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}-check
  {{- include "understudy.helperPod" . | nindent 2 }}
  containers:
    - name: check
      {{- include "understudy.container" . | nindent 6 }}
      command: [understudy, kubernetes, check, {{ quote $name }}]
      args:
        - --pods={{ .Values.replicas }}
        {{- if not .Values.existingSecret }}
        - --create-secret={{ $name }}
        {{- end }}
      env:
        {{- include "understudy.clientEnv" . | nindent 8 }}
        {{- if and (not .Values.fullnameOverride) (ne $name .Release.Name) }}
        - {name: UNDERSTUDY_FORMER_NAME, value: {{ quote .Release.Name }}}
        {{- end }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{ include "understudy.smallResources" (list . "50m" "128Mi") }}
      volumeMounts:
        {{- include "understudy.credentialsMounts" . | nindent 8 }}
  volumes:
    {{- include "understudy.credentialsVolumes" (merge (dict "mayBeMissing" true) (pick . "Values" "Release" "Chart")) | nindent 4 }}
{{- end }}

{{- if .Values.automation.enabled }}
{{- $name := include "understudy.name" . }}
{{- $check := print $name "-check" }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := include "understudy.metadata" (dict "chart" . "name" $check "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook)) }}
apiVersion: v1
kind: ServiceAccount
{{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [data-{{ $name }}-{{ .Values.replicas }}], verbs: [get]}
  {{- if ne $name .Release.Name }}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-created, {{ $name }}-created], verbs: [get]}
  {{- end }}
  {{- if not .Values.existingSecret }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $check }}}
subjects: [{kind: ServiceAccount, name: {{ $check }}, namespace: {{ quote .Release.Namespace }}}]
---
{{- $pod := include "understudy.checkPod" . }}
{{- $annotations := merge $hook (.Values.jobAnnotations | default dict) }}
apiVersion: batch/v1
kind: Job
{{ include "understudy.metadata" (dict "chart" . "name" (print $check "-" (include "understudy.hash" $pod)) "annotations" $annotations) }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600 # until then, an image that cannot be pulled keeps Argo CD from applying a correction
  ttlSecondsAfterFinished: 86400 # a failed job is not replaced by a job with another name
  template:
    {{- $pod | nindent 4 }}
{{- end }}

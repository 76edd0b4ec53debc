{{- /* ../cronjob.yaml gives the reasons for these settings. A test keeps both files equal. */ -}}
{{- if .Values.backup.enabled }}
{{- $name := include "understudy.name" . }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "understudy.metadata" (dict "chart" . "name" (print $name "-backups") "annotations" $keep) }}
spec:
  {{- include "understudy.claim" (list . .Values.backup.storage) | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "understudy.metadata" (dict "chart" . "name" (print $name "-backup")) }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    {{- if or .Values.commonLabels .Values.jobAnnotations }}
    metadata: {labels: {{ toJson .Values.commonLabels }}, annotations: {{ toJson .Values.jobAnnotations }}}
    {{- end }}
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 43200
      template:
        {{- include "understudy.podMetadata" (dict "chart" . "name" (print $name "-backup") "annotations" .Values.jobAnnotations) | nindent 8 }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "understudy.helperPod" . | nindent 10 }}
          containers:
            - name: backup
              {{- include "understudy.container" . | nindent 14 }}
              command: [understudy, backup, /backups]
              env:
                {{- include "understudy.clientEnv" . | nindent 16 }}
                - {name: UNDERSTUDY_KEEP, value: {{ quote .Values.backup.keep }}}
              resources: {{ include "understudy.largeResources" (list . "500m" .Values.backup.memory) }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- include "understudy.credentialsMounts" . | nindent 16 }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ $name }}-backups}
            {{- include "understudy.credentialsVolumes" . | nindent 12 }}
---
# Most storage classes bind a claim only when a pod uses it. Without this job, Helm's --wait would wait for the first backup.
# It is kept when it has finished, because Argo CD would report it as missing.
{{- $pod := include "understudy.bindPod" . }}
apiVersion: batch/v1
kind: Job
{{ include "understudy.metadata" (dict "chart" . "name" (print $name "-bind-" (include "understudy.hash" $pod)) "annotations" .Values.jobAnnotations) }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{- define "understudy.bindPod" -}}
{{- $name := include "understudy.name" . -}}
{{ include "understudy.podMetadata" (dict "chart" . "name" (print $name "-bind") "annotations" .Values.jobAnnotations) }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "understudy.helperPod" . | nindent 2 }}
  containers:
    - name: bind
      {{- include "understudy.container" . | nindent 6 }}
      command: [understudy, version]
      resources: {{ include "understudy.smallResources" (list . "50m" "128Mi") }}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: {{ $name }}-backups}
{{- end }}

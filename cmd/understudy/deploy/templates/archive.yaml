{{- /* ../archive.yaml gives the reasons for these settings. A test keeps both files equal. */ -}}
{{- if .Values.archive.enabled }}
{{- $annotations := dict "understudy/rollout" (include "understudy.rollout" .) }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "understudy.metadata" (dict "chart" . "name" (print (include "understudy.name" .) "-archive") "annotations" $annotations) }}
{{ include "understudy.archiveSpec" . }}
{{- end }}

{{- define "understudy.archiveSpec" -}}
{{- $name := print (include "understudy.name" .) "-archive" -}}
spec:
  replicas: 1
  serviceName: {{ $name }}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    {{- include "understudy.podMetadata" (dict "chart" . "name" $name "annotations" .Values.jobAnnotations) | nindent 4 }}
    spec:
      automountServiceAccountToken: false
      {{- include "understudy.helperPod" . | nindent 6 }}
      containers:
        - name: archive
          {{- include "understudy.container" . | nindent 10 }}
          command: [understudy, archive, follow, /data/archive]
          env:
            {{- include "understudy.clientEnv" . | nindent 12 }}
            - {name: UNDERSTUDY_ARCHIVE_KEEP, value: {{ .Values.archive.keep }}}
          resources: {{ include "understudy.largeResources" (list . "250m" .Values.archive.memory) }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- include "understudy.credentialsMounts" . | nindent 12 }}
      volumes:
        {{- include "understudy.credentialsVolumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "understudy.claim" (list . .Values.archive.storage) | nindent 8 }}
{{- end }}

{{- /*
The init container of this Deployment replaces the outdated pods, and its main container only waits for the next change. The Deployment is
therefore available once the cluster is up to date and ready. Helm's --wait needs that, because it ignores a StatefulSet with OnDelete.

A hook would run only once all objects are healthy, so it could not repair them. A Job would not run again when an earlier version returns.
*/ -}}
{{- if .Values.automation.enabled }}
{{- $name := include "understudy.name" . }}
{{- $roller := print $name "-roller" }}
{{- $metadata := include "understudy.metadata" (dict "chart" . "name" $roller) }}
apiVersion: v1
kind: ServiceAccount
{{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}, {{ $name }}-archive], verbs: [get]}
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames:
      - {{ $name }}-archive-0
      {{- range until (int .Values.replicas) }}
      - {{ $name }}-{{ . }}
      {{- end }}
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames:
      {{- range until (int .Values.replicas) }}
      - {{ $name }}-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $roller }}}
subjects: [{kind: ServiceAccount, name: {{ $roller }}, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: apps/v1
kind: Deployment
{{ $metadata }}
spec:
  replicas: 1
  strategy: {type: Recreate} # two pods could stop two nodes at once
  revisionHistoryLimit: 0
  progressDeadlineSeconds: {{ int .Values.automation.timeoutSeconds }}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $roller }}}
  template:
    {{- include "understudy.podMetadata" (dict "chart" . "name" $roller "annotations" .Values.jobAnnotations) | nindent 4 }}
    spec:
      terminationGracePeriodSeconds: 1 # sleep ignores SIGTERM as the first process of a container
      serviceAccountName: {{ $roller }}
      automountServiceAccountToken: false
      {{- include "understudy.helperPod" . | nindent 6 }}
      initContainers:
        - name: roll
          {{- include "understudy.container" . | nindent 10 }}
          command: [understudy, kubernetes, roll, {{ quote $name }}, --wait={{ int .Values.automation.timeoutSeconds }}s]
          env:
            {{- include "understudy.clientEnv" . | nindent 12 }}
            - {name: UNDERSTUDY_ROLLOUT, value: {{ include "understudy.rollout" . | quote }}}
            {{- if .Values.archive.enabled }}
            - {name: UNDERSTUDY_ARCHIVE_SET, value: {{ $name }}-archive}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ include "understudy.smallResources" (list . "50m" "128Mi") }}
          volumeMounts:
            {{- include "understudy.credentialsMounts" . | nindent 12 }}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: idle
          {{- include "understudy.container" . | nindent 10 }}
          command: [sleep, infinity]
          resources: {{ include "understudy.smallResources" (list . "1m" "32Mi") }}
      volumes:
        {{- include "understudy.credentialsVolumes" . | nindent 8 }}
        {{- include "understudy.accountVolume" . | nindent 8 }}
{{- end }}

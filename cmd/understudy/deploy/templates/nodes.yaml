{{- /* ../kubernetes.yaml gives the reasons for these settings. A test keeps both files equal. */ -}}
{{- $annotations := dict "understudy/chart" .Chart.Name "understudy/rollout" (include "understudy.rollout" .) -}}
{{- with include "understudy.storageWarning" . -}}
# {{ . }}
{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "understudy.metadata" (dict "chart" . "name" (include "understudy.name" .) "annotations" $annotations) }}
{{ include "understudy.nodesSpec" . }}

{{- define "understudy.nodesSpec" -}}
{{- $name := include "understudy.name" . }}
{{- $labels := dict "app.kubernetes.io/name" $name | toJson }}
{{- $automated := .Values.automation.enabled }}
{{- $findsZone := and $automated .Values.zones.lookup -}}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {{ $labels }}
  template:
    {{- include "understudy.podMetadata" (dict "chart" . "name" $name "annotations" .Values.podAnnotations) | nindent 4 }}
    spec:
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      {{- include "understudy.pod" . | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.required }}
          labelSelector:
            matchLabels: {{ $labels }}
      {{- $affinity := .Values.affinity | default dict | deepCopy }}
      {{- if .Values.onePodPerMachine }}
      {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromJson $labels)) }}
      {{- $terms := append (dig "podAntiAffinity" $required list $affinity) $apart }}
      {{- $affinity = mergeOverwrite $affinity (dict "podAntiAffinity" (dict $required $terms)) }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- if $automated }}
      serviceAccountName: {{ $name }}
      initContainers:
        - name: prepare
          {{- include "understudy.container" . | nindent 10 }}
          command: [understudy, kubernetes, prepare, {{ quote $name }}]
          env:
            {{- include "understudy.clientEnv" . | nindent 12 }}
            - name: UNDERSTUDY_POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: UNDERSTUDY_DATA_DIR, value: /var/lib/understudy}
            - {name: UNDERSTUDY_REPLICATION_FACTOR, value: {{ quote .Values.replicationFactor }}}
            {{- if $findsZone }}
            - name: UNDERSTUDY_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: UNDERSTUDY_ZONE_FILE, value: /run/understudy/zone}
            {{- end }}
          resources: {{ include "understudy.smallResources" (list . "50m" "128Mi") }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/understudy}
            {{- include "understudy.credentialsMounts" . | nindent 12 }}
            - {name: zone, mountPath: /run/understudy}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: understudy
          {{- include "understudy.container" . | nindent 10 }}
          command: [understudy, serve]
          env:
            {{- include "understudy.nodeEnv" . | trim | nindent 12 }}
          ports:
            - {name: standalone, containerPort: 6379}
            - {name: sentinel, containerPort: 26379}
            - {name: redis, containerPort: 7000}
            - {name: nodes, containerPort: 7100}
            - {name: http, containerPort: 7200}
          readinessProbe:
            httpGet: {path: "/servez?majority", port: http}
            periodSeconds: 1
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 3}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ include "understudy.largeResources" (list . .Values.cpu .Values.memory) }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/understudy}
            {{- include "understudy.credentialsMounts" . | nindent 12 }}
            {{- if $findsZone }}
            - {name: zone, mountPath: /run/understudy, readOnly: true}
            {{- end }}
            {{- if .Values.passwordSecret }}
            - {name: password, mountPath: /etc/understudy-password, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "understudy.credentialsVolumes" . | nindent 8 }}
        {{- with .Values.passwordSecret }}
        - name: password
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: password, path: password}]}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
        {{- if $automated }}
        - name: zone
          emptyDir: {}
        {{- include "understudy.accountVolume" . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "understudy.claim" (list . .Values.storage) | nindent 8 }}
{{- end }}

{{/* The variables of a node: the chart's own, except for those that the value env replaces, and then env. */}}
{{- define "understudy.nodeEnv" -}}
{{- $given := include "understudy.givenEnv" . | fromJson }}
{{- range include "understudy.defaultEnv" . | fromYamlArray }}
{{- if hasKey $given .name }}
{{- else if .valueFrom }}
- {name: {{ .name }}, valueFrom: {{ toJson .valueFrom }}}
{{- else }}
- {name: {{ .name }}, value: {{ quote .value }}}
{{- end }}
{{- end }}
{{- range $variable, $value := $given }}
- {name: {{ $variable }}, value: {{ quote $value }}}
{{- end }}
{{- end }}

{{/* A node remembers some settings of its previous start, so this list also names the settings that are off. */}}
{{- define "understudy.defaultEnv" -}}
{{- $domain := printf "%s-nodes.$(NAMESPACE).svc" (include "understudy.name" .) }}
- name: POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- if and .Values.automation.enabled .Values.zones.lookup }}
- {name: UNDERSTUDY_ZONE_FILE, value: /run/understudy/zone}
{{- else }}
- name: UNDERSTUDY_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
{{- end }}
- {name: UNDERSTUDY_JOIN, value: "{{ $domain }}:7100"}
- {name: UNDERSTUDY_ADVERTISE, value: "$(POD).{{ $domain }}:7100"}
- {name: UNDERSTUDY_ADVERTISE_REDIS, value: "$(POD).{{ $domain }}:7000"}
- {name: UNDERSTUDY_ADVERTISE_STANDALONE, value: "$(POD).{{ $domain }}:6379"}
- {name: UNDERSTUDY_ADVERTISE_SENTINEL, value: "$(POD).{{ $domain }}:26379"}
{{- if not .Values.env.UNDERSTUDY_LISTEN_REPLICA }}
- {name: UNDERSTUDY_ADVERTISE_REPLICA, value: "off"}
{{- end }}
- {name: UNDERSTUDY_SENTINEL_LOGIN, value: {{ .Values.sentinelLogin }}}
- {name: UNDERSTUDY_CLUSTER_MODE, value: {{ .Values.clusterMode | default "mixed" }}}
- {name: UNDERSTUDY_HTTP, value: "0.0.0.0:7200"}
- {name: UNDERSTUDY_DATA_DIR, value: /var/lib/understudy}
{{ include "understudy.credentialsEnv" . }}
{{- if .Values.tlsSecret }}
- {name: UNDERSTUDY_ADDR, value: "$(POD).{{ $domain }}:7100"} # the certificate need not name 127.0.0.1
{{- else }}
- {name: UNDERSTUDY_TLS_CERT, value: "off"}
{{- end }}
- {name: UNDERSTUDY_PASSWORD_FILE, value: "{{ if .Values.passwordSecret }}/etc/understudy-password/password{{ else }}off{{ end }}"}
- {name: UNDERSTUDY_MAX_MEMORY, value: auto}
{{- end }}

{{/*
The value env, as a JSON object of strings. An empty variable counts as unset, because --reuse-values cannot remove a key.
YAML reads an unquoted no or off as false, so a Boolean becomes the word that its variable expects.
*/}}
{{- define "understudy.givenEnv" -}}
{{- $isSwitch := "^UNDERSTUDY_(LEASES|HOLD_LEVEL|SECRET_STRICT|SECRET_OPTIONAL|ALLOW_OPEN_PORTS|JSON)$" }}
{{- $mayBeOff := list "MAX_MEMORY" "IDLE_TIMEOUT" "COMPARE_EVERY" "HTTP" "ADVERTISE_(STANDALONE|SENTINEL|REPLICA)" "(SECRET|PASSWORD)_FILE"
  "TLS_(CERT|KEY|CA)" | join "|" | printf "^(GOGC|GOMEMLIMIT|UNDERSTUDY_(%s))$" }}
{{- $env := dict }}
{{- range $variable, $value := .Values.env }}
  {{- $text := toJson $value }}{{/* toString would write a large number with an exponent */}}
  {{- if kindIs "string" $value }}
    {{- $text = $value }}
  {{- else if kindIs "invalid" $value }}
    {{- $text = "" }}
  {{- else if not (kindIs "bool" $value) }}
  {{- else if eq $variable "UNDERSTUDY_TLS_AUTH_CLIENTS" }}
    {{- $text = ternary "yes" "no" $value }}
  {{- else if and (not $value) (regexMatch $mayBeOff $variable) }}
    {{- $text = "off" }}
  {{- else if and (hasPrefix "UNDERSTUDY_" $variable) (not (regexMatch $isSwitch $variable)) }}
    {{- fail (printf "env.%s was read as the Boolean %v, which this setting does not accept. Give it a value in quotes" $variable $value) }}
  {{- end }}
  {{- if $text }}
    {{- $_ := set $env $variable $text }}
  {{- end }}
{{- end }}
{{- toJson $env }}
{{- end }}

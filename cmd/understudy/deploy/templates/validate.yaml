{{- /* The rules that values.schema.json cannot express. */ -}}
{{- $name := include "understudy.name" . }}
{{- if lt (int .Values.replicas) (int .Values.replicationFactor) }}
{{- fail (printf "replicas is %v, but must be at least the replicationFactor of %v" .Values.replicas .Values.replicationFactor) }}
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (printf "the name %s must begin with a letter, and have at most 40 lowercase letters, digits and dashes. Set fullnameOverride" $name) }}
{{- end }}
{{- if eq (toJson .Values.enabled) "false" }}
{{- fail (printf "enabled=false has no effect, unless a parent chart lists this dependency with the condition %s.enabled" .Chart.Name) }}
{{- end }}
{{- range $value := list "commonLabels" "podLabels" }}
{{- if hasKey (get $.Values $value | default dict) "app.kubernetes.io/name" }}
{{- fail (printf "%s cannot set app.kubernetes.io/name, because the selectors use that label" $value) }}
{{- end }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if has .name (list "data" "secret" "password" "tls" "zone" "account") }}
{{- fail (printf "extraVolumes has a volume named %s, as the chart does. Choose another name" .name) }}
{{- end }}
{{- end }}
{{- range $field, $value := .Values.podSecurityContext }}
{{- if kindIs "invalid" $value }}
{{- fail (printf "podSecurityContext.%s is null. To omit the user and group IDs, set openshift=true" $field) }}
{{- end }}
{{- end }}

{{- $env := include "understudy.givenEnv" . | fromJson }}
{{- if or $env.POD $env.NAMESPACE }}
{{- fail "env.POD and env.NAMESPACE cannot be set, because the addresses of the nodes are built from them" }}
{{- end }}
{{- if and $env.UNDERSTUDY_HTTP (not (hasSuffix ":7200" $env.UNDERSTUDY_HTTP)) }}
{{- fail (printf "env.UNDERSTUDY_HTTP is %s, but the probes need port 7200" $env.UNDERSTUDY_HTTP) }}
{{- end }}
{{- if and .Values.passwordSecret $env.UNDERSTUDY_PASSWORD_FILE }}
{{- fail "passwordSecret and env.UNDERSTUDY_PASSWORD_FILE are both set. Make one of them empty" }}
{{- end }}
{{- $hasTLS := or .Values.tlsSecret (ne ($env.UNDERSTUDY_TLS_CERT | default "off") "off") }}
{{- if and (not $hasTLS) (ne ($env.UNDERSTUDY_TLS_AUTH_CLIENTS | default "yes") "yes") }}
{{- fail "env.UNDERSTUDY_TLS_AUTH_CLIENTS needs TLS. Set tlsSecret, or make the variable empty" }}
{{- end }}

{{- /* The init container and the other pods do not get env, and must agree with the nodes on these paths. */}}
{{- if .Values.automation.enabled }}
{{- $paths := dict }}
{{- range include "understudy.defaultEnv" . | fromYamlArray }}
{{- $_ := set $paths .name .value }}
{{- end }}
{{- range $setting, $value := dict "DATA_DIR" "storageClass" "SECRET_FILE" "existingSecret" "TLS_CERT" "tlsSecret" "TLS_KEY" "tlsSecret" "TLS_CA" "tlsSecret" }}
{{- $variable := print "UNDERSTUDY_" $setting }}
{{- $path := get $paths $variable | default "off" }}
{{- if ne (get $env $variable | default $path) $path }}
{{- fail (printf "env.%s is %s, but the chart needs %s. Make the variable empty, and use the value %s" $variable (get $env $variable) $path $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Chart 1.0.0 could repeat a variable. A client-side patch, as in Helm 3, that removes one of the two removes both. */}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $container := dig "spec" "template" "spec" "containers" (list dict) $set | first }}
{{- $seen := dict }}
{{- range $container.env }}
{{- if hasKey $seen .name }}
{{- fail (printf "the StatefulSet sets %s twice, and an upgrade would drop it. First run this command, which keeps the pods running: %s"
  .name (printf "kubectl -n %s delete statefulset %s --cascade=orphan" $.Release.Namespace $name)) }}
{{- end }}
{{- $_ := set $seen .name true }}
{{- end }}

{{- if lt (include "understudy.bytes" .Values.memory | int64) 512000000 }}
{{- fail (printf "memory is %s, but a node needs at least 512Mi" .Values.memory) }}
{{- end }}

{{- /* The rules that values.schema.json cannot express. */ -}}
{{- if lt (int .Values.replicas) (int .Values.replicationFactor) }}
{{- fail (printf "replicas is %v, but must be at least the replicationFactor of %v" .Values.replicas .Values.replicationFactor) }}
{{- end }}
{{- if and (contains "M" .Values.memory) (lt (regexFind "^[0-9]+" .Values.memory | int) 512) }}
{{- fail (printf "memory is %s, but a node needs at least 512Mi" .Values.memory) }}
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the name of the release must begin with a letter, and have at most 40 letters, digits and dashes" }}
{{- end }}

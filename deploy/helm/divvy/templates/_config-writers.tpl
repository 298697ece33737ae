{{/* The limit of each queue. A fifth of the volume is left for positions and side queues. */}}
{{- define "divvy.config.maxBytes" -}}
{{- $bytes := .Values.storage.size | trimSuffix "Gi" | mul 1073741824 -}}
{{- div (mul $bytes 4) (mul 5 (len .Endpoints)) -}}
{{- end -}}

{{/* Components for the keys of Secrets that no argument can read from a file. */}}
{{- define "divvy.config.secretFiles" -}}
{{- range $endpoint := .Endpoints }}
{{- range list "username" "tenant" }}
{{- if get $endpoint.auth (print . "Key") }}

local.file "{{ $endpoint.label }}_{{ . }}" {
	filename = "/etc/divvy-secrets/{{ $endpoint.id }}/{{ . }}"
}
{{- end }}
{{- end }}
{{- range .keys }}
{{- $label := include "divvy.config.keyLabel" (list $endpoint.id .) }}
{{- if include "divvy.config.body" (list $endpoint.settings $endpoint.id) | contains $label }}

local.file "{{ $label }}" {
	filename  = "/etc/divvy-secrets/{{ $endpoint.id }}/keys/{{ . }}"
	is_secret = true
}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The tenant, the authority and the free settings of an endpoint, which is the argument. */}}
{{- define "divvy.config.endpointSettings" -}}
{{- $isTraces := eq .signal "traces" -}}
{{- $settings := ternary (omit .settings "oauth2" "sigv4") .settings $isTraces -}}
{{- if .auth.caKey -}}
{{- $authority := dict "ca_file" (printf "/etc/divvy-secrets/%s/ca" .id) -}}
{{- $settings = merge (dict (ternary "tls" "tls_config" $isTraces) $authority) $settings -}}
{{- end -}}

{{- if or .tenant .auth.tenantKey -}}
{{- $tenant := empty .tenant | ternary (printf "string.trim_space(local.file.%s_tenant.content)" .label) (quote .tenant) }}
{{ if eq .signal "logs" }}
		tenant_id = {{ $tenant }}
{{- else }}
		headers = {"X-Scope-OrgID" = {{ $tenant }}
		{{- range $name, $value := $settings.headers }}, {{ quote $name }} = {{ include "divvy.config.value" (list "headers" $value $.id) }}{{ end }}}
{{- $settings = omit $settings "headers" }}
{{- end }}
{{- end }}
{{- with $settings }}
{{ include "divvy.config.body" (list . $.id) | include "divvy.config.indent" }}
{{- end }}
{{- end -}}

{{/* The body of prometheus.remote_write and loki.write. Arguments: the context, and the signal. */}}
{{- define "divvy.config.writer" -}}
{{- $ := index . 0 -}}
{{- $signal := index . 1 -}}
{{- with $.Values.externalLabels }}
	external_labels = {
		{{- range $name, $value := . }}
		{{ quote $name }} = {{ quote $value }},
		{{- end }}
	}
{{ end }}
{{- range $.Endpoints }}
{{- if eq .signal $signal }}
	endpoint {
		// With a name, the queue follows a change of the URL.
		name = {{ quote .name }}
		url  = {{ quote .url }}
		{{- if .auth.tokenKey }}

		bearer_token_file = "/etc/divvy-secrets/{{ .id }}/token"
		{{- end }}
		{{- include "divvy.config.endpointSettings" . }}
		{{- if .auth.passwordKey }}

		basic_auth {
			username      = string.trim_space(local.file.{{ .label }}_username.content)
			password_file = "/etc/divvy-secrets/{{ .id }}/password"
		}
		{{- end }}
	}
{{ end }}
{{- end }}
	wal {
		max_bytes = {{ include "divvy.config.maxBytes" $ }}
	}
{{- end -}}

{{- define "divvy.config.metricsWriter" -}}
{{- if .Values.metrics.url }}
prometheus.remote_write "default" {
	{{- include "divvy.config.writer" (list . "metrics") }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.logsWriter" -}}
{{- if .Values.logs.url }}
loki.write "default" {
	{{- include "divvy.config.writer" (list . "logs") }}
}
{{- end }}
{{- end -}}

{{/* The inputs to which the sources of traces send, separated by commas. */}}
{{- define "divvy.tracesInputs" -}}
{{- $inputs := list -}}
{{- range .Endpoints -}}
{{- if eq .signal "traces" -}}
{{- $inputs = append $inputs (printf "otelcol.exporter.otlphttp.%s.input" .name) -}}
{{- end -}}
{{- end -}}
{{ .Values.traces.forwardTo | default (join ", " $inputs) }}
{{- end -}}

{{- define "divvy.config.tracesWriter" -}}
{{- range $endpoint := .Endpoints }}
{{- if eq .signal "traces" }}
{{- $login := "" }}
{{- if .auth.passwordKey }}
{{- $login = "basic" }}

otelcol.auth.basic "{{ .label }}" {
	client_auth {
		username      = string.trim_space(local.file.{{ .label }}_username.content)
		password_file = "/etc/divvy-secrets/{{ .id }}/password"
	}
}
{{- else if .auth.tokenKey }}
{{- $login = "bearer" }}

otelcol.auth.bearer "{{ .label }}" {
	filename = "/etc/divvy-secrets/{{ .id }}/token"
}
{{- end }}
{{- range $type, $settings := pick .settings "oauth2" "sigv4" }}
{{- if $login }}
{{- fail (printf "%s has two kinds of authentication: remove %s or %s" $endpoint.path $login $type) }}
{{- end }}
{{- $login = $type }}
{{- include "divvy.config.block" (list (printf "otelcol.auth.%s %q" $type $endpoint.label) $settings $endpoint.id) }}
{{- end }}

otelcol.exporter.otlphttp "{{ .name }}" {
	client {
		endpoint = {{ .url | trimSuffix "/v1/traces" | quote }}
		{{- if $login }}
		auth     = otelcol.auth.{{ $login }}.{{ .label }}.handler
		{{- end }}
		{{- include "divvy.config.endpointSettings" . }}
	}

	sending_queue {
		max_bytes = {{ include "divvy.config.maxBytes" $ }}
	}
}
{{- end }}
{{- end }}
{{- end -}}

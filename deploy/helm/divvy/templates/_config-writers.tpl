{{/* The limit of each queue. A fifth of the volume is left for positions and side queues. */}}
{{- define "divvy.config.maxBytes" -}}
{{- $bytes := .Values.storage.size | trimSuffix "Gi" | mul 1073741824 -}}
{{- div (mul $bytes 4) (mul 5 (len .Parts.signals)) -}}
{{- end -}}

{{/* The templates below get a list: the context, and the name of a signal. */}}

{{/* Components for the keys of a Secret that no argument can read from a file. */}}
{{- define "divvy.config.secretFiles" -}}
{{- $signal := index . 1 -}}
{{- $auth := (get (index . 0).Values $signal).auth -}}
{{- range list "username" "tenant" }}
{{- if get $auth (print . "Key") }}
local.file "{{ $signal }}_{{ . }}" {
	filename = "/etc/divvy-secrets/{{ $signal }}/{{ . }}"
}
{{ end }}
{{- end }}
{{- end -}}

{{/* An expression for the tenant, or nothing. */}}
{{- define "divvy.config.tenant" -}}
{{- $signal := index . 1 -}}
{{- $receiver := get (index . 0).Values $signal -}}
{{- if $receiver.auth.tenantKey -}}
string.trim_space(local.file.{{ $signal }}_tenant.content)
{{- else if $receiver.tenant -}}
{{ quote $receiver.tenant }}
{{- end -}}
{{- end -}}

{{/* The body of prometheus.remote_write and loki.write. */}}
{{- define "divvy.config.writer" -}}
{{- $ := index . 0 -}}
{{- $signal := index . 1 -}}
{{- $receiver := get $.Values $signal -}}
{{- with $.Values.externalLabels }}
	external_labels = {
		{{- range $name, $value := . }}
		{{ quote $name }} = {{ quote $value }},
		{{- end }}
	}
{{ end }}
	endpoint {
		// With a name, the queue follows a change of the URL.
		name = "default"
		url  = {{ quote $receiver.url }}
		{{- with include "divvy.config.tenant" . }}
{{ if eq $signal "logs" }}
		tenant_id = {{ . }}
		{{- else }}
		headers = {"X-Scope-OrgID" = {{ . }}}
		{{- end }}
		{{- end }}
		{{- if $receiver.auth.tokenKey }}

		bearer_token_file = "/etc/divvy-secrets/{{ $signal }}/token"
		{{- end }}
		{{- if $receiver.auth.passwordKey }}

		basic_auth {
			username      = string.trim_space(local.file.{{ $signal }}_username.content)
			password_file = "/etc/divvy-secrets/{{ $signal }}/password"
		}
		{{- end }}
		{{- if $receiver.auth.caKey }}

		tls_config {
			ca_file = "/etc/divvy-secrets/{{ $signal }}/ca"
		}
		{{- end }}
	}

	wal {
		max_bytes = {{ include "divvy.config.maxBytes" $ }}
	}
{{- end -}}

{{- define "divvy.config.metricsWriter" -}}
{{- if .Values.metrics.url }}
{{- include "divvy.config.secretFiles" (list . "metrics") }}
prometheus.remote_write "default" {
	{{- include "divvy.config.writer" (list . "metrics") }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.logsWriter" -}}
{{- if .Values.logs.url }}
{{- include "divvy.config.secretFiles" (list . "logs") }}
loki.write "default" {
	{{- include "divvy.config.writer" (list . "logs") }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.tracesWriter" -}}
{{- if .Values.traces.url }}
{{- $auth := .Values.traces.auth }}
{{- include "divvy.config.secretFiles" (list . "traces") }}
{{- if $auth.passwordKey }}
otelcol.auth.basic "traces" {
	client_auth {
		username      = string.trim_space(local.file.traces_username.content)
		password_file = "/etc/divvy-secrets/traces/password"
	}
}
{{ else if $auth.tokenKey }}
otelcol.auth.bearer "traces" {
	filename = "/etc/divvy-secrets/traces/token"
}
{{ end }}
otelcol.exporter.otlphttp "default" {
	client {
		endpoint = {{ .Values.traces.url | trimSuffix "/v1/traces" | quote }}
		{{- if $auth.passwordKey }}
		auth     = otelcol.auth.basic.traces.handler
		{{- else if $auth.tokenKey }}
		auth     = otelcol.auth.bearer.traces.handler
		{{- end }}
		{{- with include "divvy.config.tenant" (list . "traces") }}
		headers  = {"X-Scope-OrgID" = {{ . }}}
		{{- end }}
		{{- if $auth.caKey }}

		tls {
			ca_file = "/etc/divvy-secrets/traces/ca"
		}
		{{- end }}
	}

	sending_queue {
		max_bytes = {{ include "divvy.config.maxBytes" . }}
	}
}
{{- end }}
{{- end -}}

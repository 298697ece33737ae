{{/*
The configuration of divvy. Text from the values passes through quote, whose escapes are those
of the configuration language. The templates of the parts get the context with Parts and Endpoints.
*/}}
{{- define "divvy.config" -}}
{{- $parts := include "divvy.parts" . | fromYaml -}}
{{- $context := dict "Values" .Values "Release" .Release "Chart" .Chart "Files" .Files "Parts" $parts -}}
{{- $_ := set $context "Endpoints" (include "divvy.endpoints" . | fromJsonArray) -}}

{{- range $signal, $values := pick .Values "metrics" "logs" -}}
{{- include "divvy.checkTenantLabel" (list $signal $values) -}}
{{- end -}}

{{- $sections := list -}}
{{- range list "http" "kubelets" "apiServer" "system" "coreDNS" "kubeState" "hosts" "pods" "annotatedPods" "annotatedServices" "monitors" "self" "agents" "minimal" "logFiles" "logAPI" "events" "otlp" "metricsSteps" "logsSteps" "secretFiles" "metricsWriter" "logsWriter" "tracesWriter" -}}
{{- $sections = append $sections (include (print "divvy.config." .) $context | trim) -}}
{{- end -}}
{{- include "divvy.config.applySettings" (list .Values (compact $sections | join "\n\n")) -}}
{{- with .AgentHash }}

// divvy fleet status waits for the agents to run the configuration with this hash.
// divvy:agents {{ . }}
{{- end -}}
{{- end -}}

{{/* The data of the ConfigMap. A final newline, which some tools trim, would make the hash uncertain. */}}
{{- define "divvy.configFiles" -}}
config.alloy: |-
  {{- include "divvy.config" . | nindent 2 }}
{{- with .Values.extraConfig }}
extra.alloy: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The hash that divvy computes: that of the files, in the order of their names. */}}
{{- define "divvy.configHash" -}}
{{ print (include "divvy.config" .) .Values.extraConfig | sha256sum }}
{{- end -}}

{{/* A list of strings. */}}
{{- define "divvy.config.list" -}}
[{{ range $i, $item := . }}{{ if $i }}, {{ end }}{{ quote $item }}{{ end }}]
{{- end -}}

{{- define "divvy.config.clustering" -}}
clustering {
		enabled = true
	}
{{- end -}}

{{- define "divvy.config.http" -}}
{{- $hasPassword := (.Values.http).existingSecret }}
{{- if $hasPassword }}
local.file "http_username" {
	filename = "/etc/divvy-secrets/http/username"
}

local.file "http_password" {
	filename  = "/etc/divvy-secrets/http/password"
	is_secret = true
}
{{ end }}
{{- if .Values.tls.enabled }}
// Components read the certificate, so that a renewal applies without a reload.
local.file "tls_certificate" {
	filename = "/etc/divvy-secrets/tls/tls.crt"
}

local.file "tls_key" {
	filename  = "/etc/divvy-secrets/tls/tls.key"
	is_secret = true
}
{{ end }}
{{- if or $hasPassword .Values.tls.enabled }}
http {
	{{- if $hasPassword }}
	auth {
		basic {
			username = string.trim_space(local.file.http_username.content)
			password = string.trim_space(convert.nonsensitive(local.file.http_password.content))
		}
	}
	{{- end }}
	{{- if .Values.tls.enabled }}
	tls {
		cert_pem = local.file.tls_certificate.content
		key_pem  = local.file.tls_key.content
	}
	{{- end }}
}
{{- end }}
{{- end -}}

{{/* One discovery serves both the annotated pods and the logs that are read through the API. */}}
{{- define "divvy.config.pods" -}}
{{- if or .Parts.annotatedPods .Parts.logAPI }}
discovery.kubernetes "pods" {
	role = "pod"
	{{- with .Values.namespaces }}

	namespaces {
		names = {{ include "divvy.config.list" . }}
	}
	{{- end }}
	{{- with .Values.excludeNamespaces }}

	selectors {
		role  = "pod"
		field = "metadata.namespace!={{ join ",metadata.namespace!=" . }}"
	}
	{{- end }}
	{{- if .Parts.shareDiscovery }}

	{{ include "divvy.config.clustering" . }}
	{{- end }}
}
{{- end }}
{{- end -}}

{{/*
These templates translate values into the configuration language. Names are checked and strings
are quoted, so no value becomes an expression. The last argument of each is the ID of the endpoint
to whose Secret {secretKey: KEY} refers, or "".
*/}}

{{/* A block after a blank line. Arguments: its header, its settings, and the endpoint. */}}
{{- define "divvy.config.block" }}

{{ index . 0 }} {
{{- include "divvy.config.body" (rest .) }}
}
{{- end -}}

{{/* Indents all lines of a text but the first and the empty ones. */}}
{{- define "divvy.config.indent" -}}
{{ regexReplaceAll "\n(.)" . "\n\t${1}" }}
{{- end -}}

{{/* The indented body of a block. Arguments: the settings, and the endpoint. */}}
{{- define "divvy.config.body" -}}
{{- $endpoint := index . 1 -}}
{{- /* YAML does not distinguish these arguments from blocks. */ -}}
{{- $mapArguments := list "annotations_allowlist" "claims" "custom_lookups" "endpoint_params" "expressions" "headers" "http_headers" "labels_allowlist" "mapping" "match_labels" "params" "proxy_connect_header" "values" -}}

{{- $arguments := "" -}}
{{- $blocks := "" -}}
{{- range $name, $value := index . 0 -}}
{{- if not (regexMatch "^[a-z][a-z0-9_.]*$" $name) -}}
{{- fail (printf "%q is not the name of an argument or a block: write it as in divvy's reference" $name) -}}
{{- end -}}

{{- $items := kindIs "slice" $value | ternary $value (list $value) -}}
{{- $isMap := and (kindIs "map" (first $items)) (not (hasKey (first $items) "secretKey")) -}}
{{- if eq $name "stages" -}}
{{- range $items -}}
{{- range $type, $stage := . -}}
{{- $blocks = print $blocks "\n" (include "divvy.config.body" (list (dict (print "stage." $type) ($stage | default dict)) "") | replace "\n\t" "\n") -}}
{{- end -}}
{{- end -}}
{{- else if and $isMap (not (has $name $mapArguments)) -}}
{{- range $items -}}
{{- $blocks = print $blocks (include "divvy.config.block" (list $name . $endpoint)) -}}
{{- end -}}
{{- else if not (kindIs "invalid" $value) -}}
{{- $arguments = printf "%s\n%s = %s" $arguments $name (include "divvy.config.value" (list $name $value $endpoint)) -}}
{{- end -}}
{{- end -}}

{{- with print $arguments $blocks | trim -}}
{{- include "divvy.config.indent" (print "\n" .) -}}
{{- end -}}
{{- end -}}

{{/* The value of an argument. Arguments: its name, the value, and the endpoint. */}}
{{- define "divvy.config.value" -}}
{{- $name := index . 0 -}}
{{- $value := index . 1 -}}
{{- $endpoint := index . 2 -}}
{{- $secretArguments := list "bearer_token" "client_certificate_key" "client_secret" "credentials" "key_pem" "password" "secret_key" -}}

{{- $items := list -}}
{{- if and $endpoint (kindIs "map" $value) (hasKey $value "secretKey") -}}
{{- $content := printf "local.file.%s.content" (include "divvy.config.keyLabel" (list $endpoint $value.secretKey)) -}}
{{- if hasSuffix "_file" $name -}}
{{ printf "/etc/divvy-secrets/%s/keys/%s" $endpoint $value.secretKey | quote }}
{{- else if has $name (list "access_key" "client_id" "client_secret" "secret_key" "tenant_id" "username") -}}
{{- /* These arguments accept no secret, or would keep its final newline. */ -}}
string.trim_space(convert.nonsensitive({{ $content }}))
{{- else -}}
{{ $content }}
{{- end -}}
{{- else if has $name $secretArguments -}}
{{- fail (printf "%s would be stored in a ConfigMap: put it into auth.existingSecret, and write %[1]s: {secretKey: KEY}" $name) -}}
{{- else if kindIs "map" $value -}}
{{- range $key, $item := $value -}}
{{- $items = append $items (printf "%q = %s" $key (include "divvy.config.value" (list $name $item $endpoint))) -}}
{{- end -}}
{{ print "{" (join ", " $items) "}" }}
{{- else if kindIs "slice" $value -}}
{{- range $value -}}
{{- $items = append $items (include "divvy.config.value" (list $name . $endpoint)) -}}
{{- end -}}
[{{ join ", " $items }}]
{{- else if kindIs "string" $value -}}
{{ quote $value }}
{{- else -}}
{{ toJson $value }}
{{- end -}}
{{- end -}}

{{/*
The label of the component that reads a key of a Secret. The hash distinguishes a.b from a-b.
Arguments: the endpoint, and the key.
*/}}
{{- define "divvy.config.keyLabel" -}}
{{ regexReplaceAll "\\W" (join "_" .) "_" }}_{{ join "/" . | sha256sum | trunc 4 }}
{{- end -}}

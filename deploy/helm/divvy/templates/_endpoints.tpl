{{/*
The endpoints of all signals, as a list in JSON. Besides its values, each has a signal, a name, an
id for its volume, a label for its components, and the keys of its Secret that its settings name.
*/}}
{{- define "divvy.endpoints" -}}
{{- $all := list -}}
{{- range $signal := list "metrics" "logs" "traces" -}}
{{- $values := get $.Values $signal -}}
{{- if $values.url -}}
{{- $extra := $values.extraEndpoints | default dict -}}
{{- range $name := prepend (keys $extra | sortAlpha) "default" -}}
{{- $isDefault := eq $name "default" -}}
{{- with ternary $values (get $extra $name) $isDefault -}}
{{- $id := ternary $signal (print $signal "-" $name) $isDefault -}}

{{- $keys := list -}}
{{- with .settings -}}
{{- range regexFindAll `\{"secretKey":"[-.\w]+"\}` (toJson .) -1 | uniq -}}
{{- $keys = append $keys (fromJson .).secretKey -}}
{{- end -}}
{{- end -}}

{{- $all = append $all (dict
  "signal" $signal
  "name" $name
  "id" $id
  "label" (replace "-" "_" $id)
  "path" (ternary $signal (print $signal ".extraEndpoints." $name) $isDefault)
  "url" .url
  "tenant" .tenant
  "auth" (.auth | default dict)
  "settings" (.settings | default dict)
  "keys" $keys) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

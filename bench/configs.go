package main

import (
	"fmt"
	"strings"
	"text/template"
	"time"
)

// templateData holds the values for the configuration templates.
type templateData struct {
	SD, Write, Addr, Message    string
	Gzip, Rules                 bool
	Interval, Timeout           string
	AlloyRules, PrometheusRules string
	Dir, Stages                 string // for log scenarios
	Batch                       bool   // for OTLP scenarios
	IsClustered, HasTenants     bool
	HasDefaultQueue             bool
	HTTPS, Protobuf             bool
	Receiver, Credentials       string
	Match                       string        // the selector of the aggregation rule; empty: there is none
	WriteInterval               time.Duration // of the aggregation
}

// renderConfig returns the configuration of c for s. Variants differ in a rule that matches no
// series.
func (c collector) renderConfig(s scenario, variant int) (string, error) {
	data := templateData{
		SD: s.testbedURL() + "/sd", Write: s.receiverURL() + writePath, Addr: collectorAddr, Message: "prometheus.WriteRequest",
		Gzip: s.gzip, Rules: s.rules, HTTPS: s.https, Protobuf: s.protobuf, Receiver: s.receiverURL(), Credentials: s.credentials,
		Interval: s.interval.String(), Timeout: min(s.interval, 10*time.Second).String(),
	}
	if s.v2 {
		data.Message = "io.prometheus.write.v2.Request"
	}
	if s.rules {
		rules := relabelRules(variant)
		data.AlloyRules, data.PrometheusRules = alloyRules(rules), prometheusRules(rules)
	}
	if s.aggregation != nil && c.name != withoutAggregation {
		data.Match = s.aggregation.selector()
		data.WriteInterval = s.writeInterval()
	}
	data.IsClustered = c.node != ""
	data.HasTenants = s.hasTenants
	data.HasDefaultQueue = s.incident != nil
	text := c.config
	switch {
	case s.idle:
		text = c.quickstart
	case s.convertsOTLP():
		text = c.otlpWrite
	case s.logs != nil && s.logs.otlp != nil:
		text, data.Batch = c.otlp, s.logs.otlp.batch
	case s.logs != nil:
		text = c.logs
		data.Dir = s.dir
		data.Stages = s.logs.stages
	}
	t, err := template.New(c.name).Parse(text + credentialTemplates)
	if err != nil {
		return "", fmt.Errorf("read the configuration of %s: %w", c.name, err)
	}
	var b strings.Builder
	err = t.Execute(&b, data)
	return b.String(), err
}

// alloyConfig is used by both divvy and Alloy. Divvy has no cache for max_cache_size and no buffer
// for capacity.
const alloyConfig = `discovery.http "fleet" {
  url = "{{.SD}}"
}

prometheus.scrape "fleet" {
  targets            = discovery.http.fleet.targets
  job_name           = "fleet"
  scrape_interval    = "{{.Interval}}"
  scrape_timeout     = "{{.Timeout}}"
  enable_compression = {{.Gzip}}
  forward_to         = [prometheus.{{if .Rules}}relabel.rules{{else if .Match}}aggregate.pods{{else}}remote_write.sink{{end}}.receiver]
{{- if .IsClustered}}
  clustering {
    enabled = true
  }
{{- end}}
{{- if .Protobuf}}
  scrape_protocols         = ["PrometheusProto"]
  scrape_native_histograms = true
{{- end}}
{{- if .HTTPS}}
  scheme = "https"
{{- end}}{{template "alloy credentials" .}}
}
{{if .Rules}}
prometheus.relabel "rules" {
  forward_to     = [prometheus.remote_write.sink.receiver]
  max_cache_size = 2000000
{{.AlloyRules}}}
{{end}}{{if .Match}}
prometheus.aggregate "pods" {
  forward_to = [prometheus.remote_write.sink.receiver]
  interval   = "{{.WriteInterval}}"

  rule {
    match   = {{printf "%q" .Match}}
    without = ["instance", "pod"]
  }
}
{{end}}
` + alloyWrite

const alloyWrite = `prometheus.remote_write "sink" {
  endpoint {
    url              = "{{.Write}}"
    protobuf_message = "{{.Message}}"
    send_native_histograms = {{.Protobuf}}{{template "alloy credentials" .}}
    metadata_config {
      send = false
    }
{{- if not .HasDefaultQueue}}
    queue_config {
      max_samples_per_send = 10000
      capacity             = 20000
    }
{{- end}}
{{- if .HasTenants}}
    write_relabel_config {
      action        = "hashmod"
      source_labels = ["__name__"]
      modulus       = 5
      target_label  = "__tenant_id__"
    }
    write_relabel_config {
      source_labels = ["instance", "__tenant_id__"]
      separator     = "-"
      target_label  = "__tenant_id__"
    }
{{- end}}
  }
}
`

const alloyQuickstart = `prometheus.exporter.self "me" { }

prometheus.scrape "me" {
  targets    = prometheus.exporter.self.me.targets
  forward_to = [prometheus.remote_write.sink.receiver]
}

prometheus.remote_write "sink" {
  endpoint {
    url = "{{.Write}}"
  }
}
`

const promConfig = `global:
  scrape_interval: {{.Interval}}
  scrape_timeout: {{.Timeout}}
scrape_configs:
  - job_name: fleet
    honor_timestamps: true
    enable_compression: {{.Gzip}}
{{- if .Protobuf}}
    scrape_protocols: [PrometheusProto]
    scrape_native_histograms: true
{{- end}}
{{- if .HTTPS}}
    scheme: https
{{- end}}{{template "yaml credentials" .}}
    http_sd_configs:
      - url: {{.SD}}
{{- if .Rules}}
    metric_relabel_configs:
{{.PrometheusRules}}
{{- end}}
`

const promQuickstart = `global:
  scrape_interval: 60s
scrape_configs:
  - job_name: me
    static_configs:
      - targets: ["{{.Addr}}"]
`

const promWrite = `remote_write:
  - url: {{.Write}}
    protobuf_message: {{.Message}}
    send_native_histograms: {{.Protobuf}}{{template "yaml credentials" .}}
    metadata_config:
      send: false
{{- if not .HasDefaultQueue}}
    queue_config:
      max_samples_per_send: 10000
      capacity: 20000
{{- end}}
`

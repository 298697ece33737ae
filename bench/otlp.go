package main

import (
	"flag"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/bench/otlpfarm"
)

// The addresses that a collector receives OTLP on and exports it to.
const (
	otlpIn  = "127.0.0.1:12396"
	otlpOut = "127.0.0.1:12397"
)

// An otlpWorkload describes the data that simulated OpenTelemetry SDKs send.
type otlpWorkload struct {
	kind  string // item type; see otlpfarm.Config
	rate  int    // items per second
	batch bool   // the pipeline includes the batch processor
	write bool   // the points arrive over HTTP and leave as remote write
}

// senders is the number of simulated applications.
const senders = 10

// String returns a short description.
func (o *otlpWorkload) String() string {
	return fmt.Sprintf("%6d senders, %d %s/s", senders, o.rate, o.kind)
}

// farmConfig returns the configuration of the load generator for c.
func (o *otlpWorkload) farmConfig(c collector) otlpfarm.Config {
	to := otlpIn
	if o.write {
		to = c.otlpURL
	}
	return otlpfarm.Config{Addr: testbedAddr, To: to, Sink: otlpOut, Kind: o.kind, Senders: senders, Rate: o.rate}
}

// runOTLPFarm runs the otlpfarm subcommand, which sends and receives OTLP.
func runOTLPFarm(args []string) error {
	var c otlpfarm.Config
	flags := flag.NewFlagSet("otlpfarm", flag.ExitOnError)
	c.Flags(flags)
	flags.Parse(args)
	return otlpfarm.Run(c)
}

// otlpScenarios returns the scenarios for OTLP.
func otlpScenarios() []scenario {
	newScenario := func(name, description string, o otlpWorkload) scenario {
		return scenario{
			name: name, description: description, logs: &workload{otlp: &o}, peer: "otelcol", limits: limits{cpu: 0.5, memory: 1},
			interval: time.Second, warmup: 12 * time.Second, measure: 15 * time.Second,
		}
	}
	write := newScenario("otlp-write", "points over HTTP, converted to remote write", otlpWorkload{kind: "points", rate: 40_000, write: true})
	write.peer, write.limits = "vmagent", limits{cpu: 0.65, memory: 1}

	// The idle process alone has nearly the memory of a Collector with three components.
	points := newScenario("otlp-points", "512 in a request, forwarded unchanged", otlpWorkload{kind: "points", rate: 40_000})
	points.limits.memory = 0

	return []scenario{
		newScenario("otlp-spans", "512 in a request, forwarded unchanged", otlpWorkload{kind: "spans", rate: 20_000}),
		points,
		newScenario("otlp-batch", "spans, through the batch processor", otlpWorkload{kind: "spans", rate: 20_000, batch: true}),
		newScenario("otlp-batch-points", "points, through the batch processor", otlpWorkload{kind: "points", rate: 40_000, batch: true}),
		write,
	}
}

// convertsOTLP reports whether the collectors turn OTLP into remote write.
func (s scenario) convertsOTLP() bool {
	return s.logs != nil && s.logs.otlp != nil && s.logs.otlp.write
}

const otlpWriteConfig = `otelcol.receiver.otlp "in" {
  http {
    endpoint = "` + otlpIn + `"
  }
  output {
    metrics = [otelcol.exporter.prometheus.out.input]
  }
}

otelcol.exporter.prometheus "out" {
  include_scope_labels = false
  forward_to           = [prometheus.remote_write.sink.receiver]
}

` + alloyWrite

// otlpConfig is used by divvy and Alloy. Its batch sizes match the OpenTelemetry Collector's.
const otlpConfig = `otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "` + otlpIn + `"
  }

  output {
    metrics = [otelcol.{{if .Batch}}processor.batch.more{{else}}exporter.otlp.out{{end}}.input]
    traces  = [otelcol.{{if .Batch}}processor.batch.more{{else}}exporter.otlp.out{{end}}.input]
  }
}
{{if .Batch}}
otelcol.processor.batch "more" {
  send_batch_size     = 8192
  send_batch_max_size = 0

  output {
    metrics = [otelcol.exporter.otlp.out.input]
    traces  = [otelcol.exporter.otlp.out.input]
  }
}
{{end}}
otelcol.exporter.otlp "out" {
  client {
    endpoint = "` + otlpOut + `"

    tls {
      insecure = true
    }
  }
}
`

// collectorConfig is the configuration of the OpenTelemetry Collector.
const collectorConfig = `receivers:
  otlp:
    protocols:
      grpc:
        endpoint: ` + otlpIn + `
{{- if .Batch}}
processors:
  batch:
{{- end}}
exporters:
  otlp:
    endpoint: ` + otlpOut + `
    tls:
      insecure: true
service:
  telemetry:
    metrics:
      readers:
        - pull:
            exporter:
              prometheus:
                host: 127.0.0.1
                port: 12399
  pipelines:
    metrics: &all
      receivers: [otlp]
      processors: [{{if .Batch}}batch{{end}}]
      exporters: [otlp]
    traces: *all
`

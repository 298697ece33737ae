package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

// queueCases has the queues of loki.write, prometheus.remote_write and pyroscope.write.
var queueCases = []storageCase{
	{
		name: "loki-queue", static: true, rollback: true,
		write:   writeLokiQueue,
		files:   []string{"loki.write.out/main/*.log", "loki.write.out/main/cursor"},
		prepare: useConfig(lokiAPIConfig + lokiWriteConfig("out")),
		want: deliveries{
			`{app="cart"}`: {
				"2026-01-01T00:00:02.123456789Z first [trace_id=t2]",
				"2026-01-01T00:00:05.123456789Z second\n\twith \"quotes\" and ü [trace_id=t5]",
			},
			`shop {app="cart"}`: {
				"2026-01-01T00:00:03.123456789Z first of shop [trace_id=t3]",
				"2026-01-01T00:00:06.123456789Z second of shop [trace_id=t6]",
			},
			`bank {app="pay"}`: {"2026-01-01T00:00:04.123456789Z first of bank [trace_id=t4]"},
		},
	},
	{
		name: "loki-tenant-queue", static: true,
		write:   writeLokiTenantQueue,
		files:   []string{"loki.write.out/main.tenants/*.tenant", "loki.write.out/main.tenants/*/*.log"},
		prepare: useConfig(lokiAPIConfig + lokiWriteConfig("out")),
		want: deliveries{
			`bank.eu {app="pay"}`: {
				"2026-01-01T00:00:02.123456789Z first [trace_id=t2]",
				"2026-01-01T00:00:03.123456789Z second [trace_id=t3]",
			},
		},
	},
	{
		name: "loki-quarantine", until: release040, static: true,
		write:   writeLokiQuarantine,
		files:   []string{"loki.write.out/main.apart/*.log"},
		prepare: useConfig(lokiAPIConfig + lokiWriteConfig("out")),
		want: deliveries{
			`shop {app="stuck"}`: {
				"2026-01-01T00:00:02.123456789Z first [trace_id=t2]",
				"2026-01-01T00:00:04.123456789Z second [trace_id=t4]",
			},
		},
	},
	{
		name: "loki-queued-lines-read-again", static: true,
		write:   writeLokiQueueWithoutPositions,
		files:   []string{"loki.write.out/main/*.log"},
		prepare: func(s *storageFixture) { configureDocker(s, "out", dockerLines) },
		want:    newDockerLines,
	},
	{
		name: "loki-branches", since: release030, static: true, rollback: true,
		write:   writeLokiBranches,
		files:   []string{"loki.write.out/main/*.log"},
		prepare: func(s *storageFixture) { configureBranches(s, "start 1", "more", "start 2") },
		want: deliveries{
			`{job="app"}`:               {"2026-01-01T00:00:02.123456789Z start 2"},
			`{job="app", joined="yes"}`: {"2026-01-01T00:00:00.123456789Z start 1\nmore"},
		},
	},
	{
		name: "loki-retry-queue", since: release030, static: true,
		write:   writeLokiRetryQueue,
		files:   []string{"loki.write.out/main.tenants/*retry*/*.log"},
		prepare: useConfig(lokiAPIConfig + lokiWriteConfig("out")),
		want:    deliveries{`shop {app="cart"}`: {"2026-01-01T00:00:01.123456789Z stuck [trace_id=t1]"}},
	},
	{
		name: "loki-queue-without-url", since: release030, static: true, rollback: true,
		write:   writeLokiQueueWithoutURL,
		files:   []string{"loki.write.out/*/*.log"},
		prepare: useConfig(unnamedEndpointConfig(`"http://" + sys.env("HOST") + ":23100/loki/api/v1/push"`)),
		want:    deliveries{`{app="cart"}`: {"2026-01-01T00:00:01.123456789Z first [trace_id=t1]"}},
	},
	{
		name: "remote-write-queue", static: true, rollback: true,
		write:   writeRemoteWriteQueue,
		files:   []string{"prometheus.remote_write.out/v1/cursor", "prometheus.remote_write.out/v2/cursor", "prometheus.remote_write.out/v1/sent.v1"},
		prepare: useConfig(remoteWriteQueueConfig),
		want: deliveries{
			`/write/v1 {__name__="orders"}`:           {"2.5 @1767225602123", "3.5 @1767225603123"},
			`/write/v1 {__name__="orders"} exemplars`: {`{trace_id="t3"} 3 @1767225603123`},
			`/write/v1 {__name__="sizes"}`:            {"{count:3, sum:5, (0.5,1]:1, (1,2]:2} @1767225603123"},
			`/write/v2 {__name__="orders"}`:           {"2.5 @1767225602123", "3.5 @1767225603123"},
			`/write/v2 {__name__="orders"} exemplars`: {`{trace_id="t3"} 3 @1767225603123`},
			`/write/v2 {__name__="sizes"}`:            {"{count:3, sum:5, (0.5,1]:1, (1,2]:2} @1767225603123"},
		},
	},
	{
		name: "remote-write-quarantine", until: release040, static: true,
		write:   writeRemoteWriteQuarantine,
		files:   []string{"prometheus.remote_write.out/v1.apart/*.log", "prometheus.remote_write.out/v2.apart/*.log"},
		prepare: useConfig(remoteWriteQueueConfig),
		want: deliveries{
			`/write/v1 {__name__="stuck"}`: {"2.5 @1767225602123", "3.5 @1767225603123"},
			`/write/v2 {__name__="stuck"}`: {"2.5 @1767225602123", "3.5 @1767225603123"},
		},
	},
	{
		name: "pyroscope-queue", static: true,
		write:   writePyroscopeQueues,
		files:   []string{"pyroscope.write.out/main/cursor", "pyroscope.write.out/main.tenants/*/*.log"},
		prepare: useConfig(pyroscopeQueueConfig),
		want: deliveries{
			`{__name__="process_cpu", app_name="process_cpu", service_name="stuck"}`: {"id=p2 type=application/proto profile 2"},
			`{__name__="process_cpu", app_name="process_cpu", service_name="shop"}`: {
				"id=p3 type=application/proto profile 3",
				"id=p4 type=application/proto profile 4",
			},
			`/ingest?format=folded&from=1767225605&name=shop%7Bservice_name%3Dshop%7D {}`: {"id= type=text/plain main;pay 5"},
		},
	},
}

const lokiAPIConfig = `
loki.source.api "in" {
  http {
    listen_address = sys.env("HOST")
    listen_port    = 23500
  }
  use_incoming_timestamp = true
  forward_to             = [loki.write.out.receiver]
}
`

// lokiWriteConfig returns a loki.write with the label and an endpoint named main.
func lokiWriteConfig(label string) string {
	return fmt.Sprintf(`
loki.write %q {
  endpoint {
    name               = "main"
    url                = "http://" + sys.env("HOST") + ":23100/loki/api/v1/push"
    batch_wait         = "10ms"
    min_backoff_period = "10ms"
    max_backoff_period = "50ms"
  }
}
`, label)
}

// pushLine sends one line with structured metadata to loki.source.api.
func (s *storageFixture) pushLine(tenant, app string, second int, text string) {
	s.t.Helper()
	entry := []any{fmt.Sprint(storageTime(second).UnixNano()), text, map[string]string{"trace_id": fmt.Sprint("t", second)}}
	body, err := json.Marshal(map[string]any{"streams": []any{
		map[string]any{"stream": map[string]string{"app": app}, "values": []any{entry}},
	}})
	s.must(err)
	s.post(storageRequest{path: "/loki/api/v1/push", contentType: "application/json", tenant: tenant, body: body})
}

// writeLokiQueue leaves the lines of three tenants behind an acknowledged line.
func writeLokiQueue(s *storageFixture) {
	s.configure(lokiAPIConfig + lokiWriteConfig("out"))
	s.start()
	s.pushLine("", "cart", 1, "acknowledged")
	s.waitForItems(1)
	s.backend.setFault(rejectAll)
	s.pushLine("", "cart", 2, "first")
	s.pushLine("shop", "cart", 3, "first of shop")
	s.pushLine("bank", "pay", 4, "first of bank")
	s.pushLine("", "cart", 5, "second\n\twith \"quotes\" and ü")
	s.pushLine("shop", "cart", 6, "second of shop")
	s.stop()
}

// writeLokiTenantQueue leaves lines in the queue of a rate-limited tenant, behind a line that
// was delivered from that queue.
func writeLokiTenantQueue(s *storageFixture) {
	limitBank := throttle("bank.eu")
	s.configure(lokiAPIConfig + lokiWriteConfig("out"))
	s.start()
	s.backend.setFault(limitBank)
	s.pushLine("shop", "cart", 0, "acknowledged")
	s.pushLine("bank.eu", "pay", 1, "acknowledged")
	s.waitForRecord("loki.write.out/main.tenants/*/*.log", "acknowledged")
	s.backend.setFault(nil)
	s.waitForItems(2)
	s.backend.setFault(limitBank)
	s.pushLine("bank.eu", "pay", 2, "first")
	s.pushLine("bank.eu", "pay", 3, "second")
	s.stop()
}

// writeLokiQuarantine quarantines two streams. The later one is then delivered. Only a record in
// the quarantine marks that delivery, because the cursor cannot pass the earlier stream.
func writeLokiQuarantine(s *storageFixture) {
	s.configure(lokiAPIConfig + lokiWriteConfig("out"))
	s.start()
	s.backend.setFault(failOn("stuck", "recovers"))
	s.pushLine("shop", "cart", 1, "acknowledged")
	s.waitForItems(1)
	s.pushLine("shop", "stuck", 2, "first")
	s.waitForRecord("loki.write.out/main.apart/*.log", "stuck")
	s.pushLine("shop", "recovers", 3, "acknowledged")
	s.waitForRecord("loki.write.out/main.apart/*.log", "recovers")
	s.backend.setFault(failOn("stuck"))
	s.pushLine("shop", "stuck", 4, "second")
	s.stop() // the drain retries both streams
	s.waitForItems(2)
}

// writeLokiQueueWithoutPositions leaves the state after a crash between the write to the queue
// and the first write of a position. The source reads all lines again, and the queue has to
// recognise them by the origins and offsets in its records.
func writeLokiQueueWithoutPositions(s *storageFixture) {
	configureDocker(s, "out", dockerLines[:3])
	s.start()
	s.waitForItems(3)
	s.stop()
	s.must(os.RemoveAll(filepath.Join(s.storage, "loki.source.docker.in")))
}

// configureBranches starts a daemon whose container has written the lines. They reach one queue
// twice: directly, and through a stage that holds each block until the next one starts.
func configureBranches(s *storageFixture, lines ...string) {
	daemon := dockerfake.Start(s.t)
	daemon.Create("app", false, nil)
	daemon.Run("app")
	for i, line := range lines {
		daemon.Write("app", dockerfake.Stdout, storageTime(i).UnixNano(), line+"\n")
	}

	s.configure(lokiWriteConfig("out") + blocksConfig + fmt.Sprintf(`
loki.source.docker "in" {
  host       = %q
  targets    = [{__meta_docker_container_id = "app"}]
  labels     = {job = "app"}
  forward_to = [loki.process.blocks.receiver, loki.write.out.receiver]
}
`, daemon.Host))
}

// writeLokiBranches delivers two lines on one branch, while the other branch holds them. Both are
// read again, and the records of the queue must filter them only on the first branch.
func writeLokiBranches(s *storageFixture) {
	configureBranches(s, "start 1", "more")
	s.start()
	s.waitForItems(2)
	s.stop()
}

// writeLokiRetryQueue leaves a line that makes the receiver fail, and that a later line has overtaken.
func writeLokiRetryQueue(s *storageFixture) {
	s.configure(lokiAPIConfig + lokiWriteConfig("out"))
	s.start()
	s.backend.setFault(failOn("stuck"))
	s.pushLine("shop", "cart", 1, "stuck")
	s.pushLine("shop", "cart", 2, "acknowledged")
	s.waitForItems(1)
	s.waitForRecord("loki.write.out/main.tenants/*retry*/*.log", "stuck")
	s.stop()
}

// unnamedEndpointConfig returns a pipeline for logs whose queue is named after the URL.
func unnamedEndpointConfig(urlExpression string) string {
	return lokiAPIConfig + fmt.Sprintf(`
loki.write "out" {
  endpoint {
    url        = %s
    batch_wait = "10ms"
  }
}
`, urlExpression)
}

// writeLokiQueueWithoutURL leaves a line in the queue of an endpoint whose URL is still unknown.
func writeLokiQueueWithoutURL(s *storageFixture) {
	s.configure(unnamedEndpointConfig(`sys.env("UNSET_URL")`))
	s.start()
	s.pushLine("", "cart", 1, "first")
	s.stop()
}

const remoteWriteQueueConfig = `
prometheus.receive_http "in" {
  http {
    listen_address = sys.env("HOST")
    listen_port    = 23500
  }
  forward_to = [prometheus.remote_write.out.receiver]
}
` + remoteWriteConfig

const remoteWriteConfig = `
prometheus.remote_write "out" {
  endpoint {
    name                   = "v1"
    url                    = "http://" + sys.env("HOST") + ":23100/write/v1"
    send_native_histograms = true
    queue_config {
      batch_send_deadline = "10ms"
      max_backoff         = "50ms"
    }
  }

  endpoint {
    name                   = "v2"
    url                    = "http://" + sys.env("HOST") + ":23100/write/v2"
    protobuf_message       = "io.prometheus.write.v2.Request"
    send_native_histograms = true
    queue_config {
      batch_send_deadline = "10ms"
      max_backoff         = "50ms"
    }
  }
}
`

// newStoredSeries returns a series with one sample, whose value is second + 0.5.
func newStoredSeries(name string, second int) prompb.TimeSeries {
	return prompb.TimeSeries{
		Labels:  []prompb.Label{{Name: "__name__", Value: name}},
		Samples: []prompb.Sample{{Value: float64(second) + 0.5, Timestamp: storageTime(second).UnixMilli()}},
	}
}

// pushSeries sends series to prometheus.receive_http.
func (s *storageFixture) pushSeries(series ...prompb.TimeSeries) {
	s.t.Helper()
	s.pushTenantSeries("", series...)
}

// pushTenantSeries is like pushSeries with a tenant in the header.
func (s *storageFixture) pushTenantSeries(tenant string, series ...prompb.TimeSeries) {
	s.t.Helper()
	body, err := (&prompb.WriteRequest{Timeseries: series}).Marshal()
	s.must(err)
	s.post(storageRequest{path: "/api/v1/metrics/write", contentType: "application/x-protobuf", tenant: tenant, body: s2.EncodeSnappy(nil, body)})
}

// writeRemoteWriteQueue leaves samples, an exemplar and a histogram behind an acknowledged sample.
func writeRemoteWriteQueue(s *storageFixture) {
	s.configure(remoteWriteQueueConfig)
	s.start()
	s.pushSeries(newStoredSeries("orders", 1))
	s.waitForItems(2)
	s.backend.setFault(rejectAll)
	s.pushSeries(newStoredSeries("orders", 2))
	at := storageTime(3).UnixMilli()
	orders := newStoredSeries("orders", 3)
	sizes := newStoredSeries("sizes", 3)
	orders.Exemplars = []prompb.Exemplar{{Labels: []prompb.Label{{Name: "trace_id", Value: "t3"}}, Value: 3, Timestamp: at}}
	sizes.Samples, sizes.Histograms = nil, []prompb.Histogram{prompb.FromIntHistogram(at, &histogram.Histogram{
		Count: 3, Sum: 5, PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []int64{1, 1},
	})}
	s.pushSeries(orders, sizes)
	s.stop()
}

// writeRemoteWriteQuarantine leaves two samples of a quarantined series.
func writeRemoteWriteQuarantine(s *storageFixture) {
	s.configure(remoteWriteQueueConfig)
	s.start()
	s.backend.setFault(failOn("stuck"))
	s.pushSeries(newStoredSeries("orders", 1))
	s.waitForItems(2)
	s.pushSeries(newStoredSeries("stuck", 2))
	s.waitForRecord("prometheus.remote_write.out/v1.apart/*.log", "stuck")
	s.waitForRecord("prometheus.remote_write.out/v2.apart/*.log", "stuck")
	s.pushSeries(newStoredSeries("stuck", 3))
	s.stop()
}

const pyroscopeQueueConfig = `
pyroscope.receive_http "in" {
  http {
    listen_address = sys.env("HOST")
    listen_port    = 23500
  }
  forward_to = [pyroscope.write.out.receiver]
}

pyroscope.write "out" {
  endpoint {
    name               = "main"
    url                = "http://" + sys.env("HOST") + ":23100"
    min_backoff_period = "10ms"
    max_backoff_period = "50ms"
  }
}
`

// pushProfile sends a numbered profile to the push API. Its bytes are plain text, since divvy
// does not decode them.
func (s *storageFixture) pushProfile(service string, n int) {
	s.t.Helper()
	body, err := json.Marshal(map[string]any{"series": []any{map[string]any{
		"labels":  []map[string]string{{"name": "__name__", "value": "process_cpu"}, {"name": "service_name", "value": service}},
		"samples": []map[string]any{{"ID": fmt.Sprint("p", n), "rawProfile": fmt.Append(nil, "profile ", n)}},
	}}})
	s.must(err)
	s.post(storageRequest{path: "/push.v1.PusherService/Push", contentType: "application/json", body: body})
}

// writePyroscopeQueues leaves a quarantined profile, and profiles of both APIs in the main queue.
func writePyroscopeQueues(s *storageFixture) {
	s.configure(strings.Replace(pyroscopeQueueConfig, "endpoint {", "endpoint {\n    max_backoff_retries = 0", 1))
	s.start()
	s.backend.setFault(failOn("profile 2"))
	s.pushProfile("stuck", 2)
	s.pushProfile("stuck", 1)
	s.waitForItems(1)
	s.waitForRecord("pyroscope.write.out/main.tenants/*/*.log", "stuck")
	s.backend.setFault(rejectAll)
	s.pushProfile("shop", 3)
	s.pushProfile("shop", 4)
	s.post(storageRequest{path: "/ingest?name=shop&format=folded&from=1767225605", contentType: "text/plain", body: []byte("main;pay 5")})
	s.stop()
}

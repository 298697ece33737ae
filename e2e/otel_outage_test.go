package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// sendSpans sends n spans, retrying each until it is accepted.
func (s *spanSender) sendSpans(ctx context.Context, n int) {
	for range n {
		s.send(ctx)
	}
}

// The receiver is down, and divvy is killed repeatedly. Acknowledged spans arrive, even through a
// batch processor.
func TestOtelKillsWithoutReceiverLoseNothing(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	o.configure(o.formatExporter() + o.formatReceiver("", "otelcol.processor.batch.slow") + `
otelcol.processor.batch "slow" {
  timeout = "5s"

  output {
    traces = [otelcol.exporter.otlp.inbox.input]
  }
}`)
	o.backend.close()
	a, b := o.newGRPCSender("a"), o.newHTTPSender("b")
	for range *kills {
		o.start()
		a.sendSpans(t.Context(), 20)
		b.sendSpans(t.Context(), 20)
		o.kill()
	}
	if list := o.backend.listNames(); len(list) > 0 {
		t.Fatalf("%d spans arrived at a receiver that is down", len(list))
	}
	o.backend.listen()
	o.start()
	o.awaitItems(slices.Concat(a.accepted, b.accepted))
	o.stop()
}

// Clients are unaffected when all endpoints hang or are unreachable.
func TestOtelDeadReceiversDoNotBlockClients(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	o.backend.setHanging(true)
	o.configure(o.formatExporter() + fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:24317"
  }

  http {
    endpoint = "%[1]s:24318"
  }

  output {
    metrics = [otelcol.exporter.prometheus.dead.input]
    logs    = [otelcol.exporter.loki.dead.input]
    traces  = [otelcol.exporter.otlp.inbox.input, otelcol.exporter.otlphttp.dead.input]
  }
}

otelcol.exporter.otlphttp "dead" {
  client {
    endpoint = "http://%[1]s:1"
  }
}

otelcol.exporter.prometheus "dead" {
  forward_to = [prometheus.remote_write.dead.receiver]
}

prometheus.remote_write "dead" {
  endpoint {
    url = "http://%[1]s:1/api/v1/write"
  }
}

otelcol.exporter.loki "dead" {
  forward_to = [loki.write.dead.receiver]
}

loki.write "dead" {
  endpoint {
    url = "http://%[1]s:1/loki/api/v1/push"
  }
}
`, o.host))
	o.start()
	bodies := map[string]string{
		"metrics": `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "m", "gauge": {"dataPoints": [{"asInt": "1", "timeUnixNano": "%d"}]}}]}]}]}`,
		"logs":    `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"timeUnixNano": "%d", "body": {"stringValue": "a line"}}]}]}]}`,
	}
	spans := o.newGRPCSender("a")
	spans.sendFirstSpan(t.Context())
	took := map[string][]time.Duration{}
	for range 100 {
		spans.send(t.Context())
		for signal, body := range bodies {
			begin := time.Now()
			resp, err := http.Post("http://"+o.host+":24318/v1/"+signal, "application/json", strings.NewReader(fmt.Sprintf(body, begin.UnixNano())))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("%s are rejected: %s", signal, resp.Status)
			}
			took[signal] = append(took[signal], time.Since(begin))
		}
	}
	took["traces"] = spans.latencies
	http.DefaultClient.CloseIdleConnections()
	if spans.lastErr != nil {
		t.Errorf("spans are rejected: %v", spans.lastErr)
	}
	for signal, list := range took {
		slices.Sort(list)
		t.Logf("%s: 99 of 100 requests were answered within %s, half of them within %s", signal, list[98], list[50])
		if *quiet && list[98] > 50*time.Millisecond {
			t.Error("clients waited too long")
		}
	}
	o.backend.setHanging(false)
	o.awaitItems(spans.accepted)
}

// Data that a processor holds at shutdown is delivered, or queued on disk for the next process.
func TestOtelOpenBatchesSurviveShutdown(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	o.configure(o.formatExporter() + o.formatReceiver("", "otelcol.processor.batch.slow") + `
otelcol.processor.batch "slow" {
  timeout             = "1h"
  send_batch_size     = 1000000
  send_batch_max_size = 0

  output {
    traces = [otelcol.exporter.otlp.inbox.input]
  }
}
`)
	a := o.newGRPCSender("a")
	o.start()
	a.sendSpans(t.Context(), 50)
	o.stop()
	if missing := o.backend.listMissing(a.accepted); len(missing) > 0 {
		t.Errorf("%d of 50 spans were not delivered at the end", len(missing))
	}
	o.backend.close()
	o.start()
	a.sendSpans(t.Context(), 50)
	o.stop()
	o.backend.listen()
	o.start()
	o.awaitItems(a.accepted)
	o.stop()
}

// A port that another process uses is bound once it is free. Until then the other components work,
// and the health message reports the error.
func TestOtelBusyPortIsReportedAndRetried(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	other, err := net.Listen("tcp", o.host+":24317")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	o.configure(o.formatExporter() + o.formatReceiver("", "otelcol.exporter.otlp.inbox"))
	o.start()
	o.waitUntil(20*time.Second, "the health names the port", func() bool {
		_, body := o.get("/-/healthy")
		return strings.Contains(body, "otelcol.receiver.otlp.in")
	})
	if _, body := o.get("/api/v0/web/components/otelcol.receiver.otlp.in"); !strings.Contains(body, o.host+":24317: bind: address already in use") {
		t.Errorf("the component reports %s", body)
	}
	other.Close()
	a := o.newGRPCSender("a")
	a.sendSpans(t.Context(), 3)
	o.awaitItems(a.accepted)
}

// In a reload one component takes over the port of another, which moves to a third one.
func TestOtelPortMovesBetweenComponents(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	first := o.formatReceiver("", "otelcol.exporter.otlp.inbox")
	second := strings.Replace(first, `"in"`, `"new"`, 1)
	moved := strings.ReplaceAll(strings.ReplaceAll(first, ":24317", ":26317"), ":24318", ":26318")
	a := o.newGRPCSender("a")
	o.configure(o.formatExporter() + first)
	o.start()
	a.sendFirstSpan(t.Context())
	for i := range 4 {
		a.sendSpans(t.Context(), 5)
		if i%2 == 0 {
			o.configure(o.formatExporter() + moved + second)
		} else {
			o.configure(o.formatExporter() + first)
		}
		o.reload()
	}
	a.sendSpans(t.Context(), 5)
	t.Logf("rejected for %s at most: %v", a.maxRetryTime, a.lastErr)
	if a.maxRetryTime > maxSchedulingDelay {
		t.Error("clients waited too long")
	}
	o.awaitItems(a.accepted)
}

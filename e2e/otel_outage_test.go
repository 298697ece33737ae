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

// some sends n spans, each until it is taken.
func (s *sender) some(ctx context.Context, n int) {
	for range n {
		s.send(ctx)
	}
}

// The receiver is away, and divvy is killed again and again. What a sender was told is taken
// arrives, also behind a processor that makes batches.
func TestOtelKillsWithoutReceiverLoseNothing(t *testing.T) {
	t.Parallel()
	o := newOtelWorld(t)
	o.configure(o.toInbox() + o.takes("", "otelcol.processor.batch.slow") + `
otelcol.processor.batch "slow" {
  timeout = "5s"

  output {
    traces = [otelcol.exporter.otlp.inbox.input]
  }
}`)
	o.inbox.close()
	a, b := o.overGRPC("a"), o.overHTTP("b")
	for range *kills {
		o.start()
		a.some(t.Context(), 20)
		b.some(t.Context(), 20)
		o.kill()
	}
	if list := o.inbox.list(); len(list) > 0 {
		t.Fatalf("%d spans arrived at a receiver that is away", len(list))
	}
	o.inbox.listen()
	o.start()
	o.has(slices.Concat(a.taken, b.taken))
	o.stop()
}

// No endpoint answers, or none is there: programs do not notice.
func TestOtelDeadReceiversMakeNobodyWait(t *testing.T) {
	t.Parallel()
	o := newOtelWorld(t)
	o.inbox.hangs(true)
	o.configure(o.toInbox() + fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:4317"
  }

  http {
    endpoint = "%[1]s:4318"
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
	spans := o.overGRPC("a")
	spans.meets(t.Context())
	took := map[string][]time.Duration{}
	for range 100 {
		spans.send(t.Context())
		for signal, body := range bodies {
			begin := time.Now()
			resp, err := http.Post("http://"+o.host+":4318/v1/"+signal, "application/json", strings.NewReader(fmt.Sprintf(body, begin.UnixNano())))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("%s are refused: %s", signal, resp.Status)
			}
			took[signal] = append(took[signal], time.Since(begin))
		}
	}
	took["traces"] = spans.took
	http.DefaultClient.CloseIdleConnections()
	if spans.last != nil {
		t.Errorf("spans are refused: %v", spans.last)
	}
	for signal, list := range took {
		slices.Sort(list)
		t.Logf("%s: 99 of 100 requests were answered within %s, half of them within %s", signal, list[98], list[50])
		if *quiet && list[98] > 50*time.Millisecond {
			t.Error("that is too long")
		}
	}
	o.inbox.hangs(false)
	o.has(spans.taken)
}

// What a processor holds when divvy is told to end is delivered, or on disk for the next
// process.
func TestOtelFullBatchesSurviveTheEnd(t *testing.T) {
	t.Parallel()
	o := newOtelWorld(t)
	o.configure(o.toInbox() + o.takes("", "otelcol.processor.batch.slow") + `
otelcol.processor.batch "slow" {
  timeout             = "1h"
  send_batch_size     = 1000000
  send_batch_max_size = 0

  output {
    traces = [otelcol.exporter.otlp.inbox.input]
  }
}
`)
	a := o.overGRPC("a")
	o.start()
	a.some(t.Context(), 50)
	o.stop()
	if missing := o.inbox.missing(a.taken); len(missing) > 0 {
		t.Errorf("%d of 50 spans were not delivered at the end", len(missing))
	}
	o.inbox.close()
	o.start()
	a.some(t.Context(), 50)
	o.stop()
	o.inbox.listen()
	o.start()
	o.has(a.taken)
	o.stop()
}

// A port that another process has is taken over when it is free; meanwhile everything else
// works, and the health says what is wrong.
func TestOtelTakenPortIsNamedAndTakenOver(t *testing.T) {
	t.Parallel()
	o := newOtelWorld(t)
	other, err := net.Listen("tcp", o.host+":4317")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	o.configure(o.toInbox() + o.takes("", "otelcol.exporter.otlp.inbox"))
	o.start()
	o.until(20*time.Second, "the health names the port", func() bool {
		_, body := o.get("/-/healthy")
		return strings.Contains(body, "otelcol.receiver.otlp.in")
	})
	if _, body := o.get("/api/v0/web/components/otelcol.receiver.otlp.in"); !strings.Contains(body, o.host+":4317: bind: address already in use") {
		t.Errorf("the component says %s", body)
	}
	other.Close()
	a := o.overGRPC("a")
	a.some(t.Context(), 3)
	o.has(a.taken)
}

// In a reload one component takes over the port of another, which moves to a third one.
func TestOtelPortMovesBetweenComponents(t *testing.T) {
	t.Parallel()
	o := newOtelWorld(t)
	first := o.takes("", "otelcol.exporter.otlp.inbox")
	second := strings.Replace(first, `"in"`, `"new"`, 1)
	moved := strings.ReplaceAll(strings.ReplaceAll(first, ":4317", ":6317"), ":4318", ":6318")
	a := o.overGRPC("a")
	o.configure(o.toInbox() + first)
	o.start()
	a.meets(t.Context())
	for i := range 4 {
		a.some(t.Context(), 5)
		if i%2 == 0 {
			o.configure(o.toInbox() + moved + second)
		} else {
			o.configure(o.toInbox() + first)
		}
		o.reload()
	}
	a.some(t.Context(), 5)
	t.Logf("refused for %s at most: %v", a.refused, a.last)
	if a.refused > starved {
		t.Error("that is too long")
	}
	o.has(a.taken)
}

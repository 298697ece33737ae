package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// Each request has a line and a span. Both receivers are down while divvy reloads and is killed.
func TestFaroDataSurvivesOutageReloadAndKill(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	o.backend.close()
	configure := func(version int) {
		o.configure(o.formatExporter() + writeToLoki(o.fixture) + fmt.Sprintf(`
			faro.receiver "in" {
				extra_log_labels = {job = "v%d"}
				server {
					listen_address = %q
					listen_port    = 22347
				}
				output {
					logs   = [loki.write.out.receiver]
					traces = [otelcol.exporter.otlp.inbox.input]
				}
			}`, version, o.host))
	}
	var accepted atomic.Int64
	s := &spanSender{name: "page", post: func(_ context.Context, spans ptraceotlp.ExportRequest) error {
		err := postToFaro(o.host, accepted.Load(), spans)
		if err == nil {
			accepted.Add(1)
		}
		return err
	}}
	awaitRequests := func() {
		want := accepted.Load() + 20
		o.waitUntil(time.Minute, "requests are accepted", func() bool { return accepted.Load() >= want })
	}
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() { s.sendContinuously(ctx) })
	t.Cleanup(sending.Wait)
	configure(0)
	for version := range 2 {
		o.start()
		awaitRequests()
		configure(version + 1)
		o.reload()
		awaitRequests()
		o.kill()
	}
	cancel()
	sending.Wait()

	receiver := loki.New(loki.Config{})
	defer o.serve(o.host+":23100", receiver).Close()
	o.backend.listen()
	o.start()
	o.awaitItems(s.accepted)
	o.waitUntil(time.Minute, "all lines arrive", func() bool {
		distinct := map[int]bool{}
		for _, line := range receiver.Lines() {
			var n int
			if _, err := fmt.Sscanf(line.Text, "kind=log message=%d", &n); err == nil && n < len(s.accepted) {
				distinct[n] = true
			}
		}
		return len(distinct) == len(s.accepted)
	})
	o.stop()
}

func postToFaro(host string, message int64, spans ptraceotlp.ExportRequest) error {
	traces, err := spans.MarshalJSON()
	if err != nil {
		return err
	}
	body := fmt.Sprintf(`{"logs": [{"message": "%d"}], "traces": %s}`, message, traces)
	response, err := http.Post("http://"+host+":22347/collect", "application/json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusAccepted {
		return errors.New(response.Status)
	}
	return nil
}

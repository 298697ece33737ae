package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// windowCases has queues whose catch-up was stopped half way. Only windows.v1 records which parts of
// their records are delivered.
var windowCases = []storageCase{
	newWindowCase("remote-write-window", "", 3, sampleSignal.withOutput("queue_config {", "queue_config {\nmax_samples_per_send = 4")),
	newWindowCase("loki-window", "shop", 3, lineSignal.withOutput("endpoint {", "endpoint {\nbatch_size = \"200B\"")),

	// After a restart, 0.4.0 divides a window of batched points differently and repeats all of it.
	newWindowCase("otlp-window", "shop", 0, withSmallBatches(pointSignal.withOutput("num_consumers = 1", "num_consumers = 10"))),
}

// withOutput returns g with a replacement in the configuration of its output.
func (g storedSignal) withOutput(from, to string) storedSignal {
	g.output = strings.ReplaceAll(g.output, from, to)
	return g
}

// withSmallBatches limits the requests of a pipeline for OTLP metrics to a few points.
func withSmallBatches(g storedSignal) storedSignal {
	g.input = otlpReceiverConfig("otelcol.processor.batch.small", "metrics") + `
otelcol.processor.batch "small" {
  timeout             = "10ms"
  send_batch_size     = 4
  send_batch_max_size = 4
  metadata_keys       = ["X-Scope-OrgID"]
  output {
    metrics = [otelcol.exporter.otlphttp.out.input]
  }
}
`
	return g
}

// newWindowCase returns the case for a signal whose requests have only a few items, so that a small
// backlog needs concurrent requests. The receiver has accepted that many requests of the windows.
func newWindowCase(name, tenant string, accepted int32, g storedSignal) storageCase {
	const sources, seconds = 8, 12
	var items []storedItem
	for second := range seconds {
		for source := range sources {
			items = append(items, storedItem{tenant, fmt.Sprint("orders_", source), second})
		}
	}
	backlog, newest := items[:len(items)-sources], items[len(items)-sources:]

	return storageCase{
		name: name, since: release040, static: true,
		write:   func(s *storageFixture) { g.writeWindow(s, backlog, accepted) },
		files:   []string{windowsPattern},
		prepare: g.configure,
		sendNew: g.pushLater(newest),
		want:    g.describe(items),
	}
}

const windowsPattern = "*.out/*/windows.v1"

// writeWindow queues the items, and stops divvy when a slow receiver has accepted a part of a window.
func (g storedSignal) writeWindow(s *storageFixture, items []storedItem, accepted int32) {
	const (
		latency   = 500 * time.Millisecond
		behindAge = 4 * time.Second // 0.4.0 catches up from an age of two seconds and two latencies
	)

	g.configure(s)
	s.backend.setFault(rejectAll)
	s.start()
	g.push(s, items...)
	s.wait(behindAge)

	var requests atomic.Int32
	s.backend.setFault(func(string, []byte) int {
		if len(s.findFiles(windowsPattern)) == 0 {
			time.Sleep(latency)
			return 0
		}
		if requests.Add(1) > accepted {
			return http.StatusServiceUnavailable
		}
		return 0
	})
	s.waitUntil(storageTimeout, "a part of a window is accepted", func() bool { return requests.Load() > accepted })
	s.stop()

	s.saveAccepted()
}

// acceptedFile, in the storage path, has the deliveries of the first program if they vary between runs.
const acceptedFile = "accepted.json"

// saveAccepted writes acceptedFile.
func (s *storageFixture) saveAccepted() {
	s.t.Helper()
	text, err := json.Marshal(s.backend.listDeliveries())
	s.must(err)
	writeFileWithParents(s.t, filepath.Join(s.storage, acceptedFile), text)
}

// restoreAccepted passes the deliveries in acceptedFile to the backend, if that file exists.
func (s *storageFixture) restoreAccepted() {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.storage, acceptedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	s.must(err)

	s.backend.mu.Lock()
	defer s.backend.mu.Unlock()
	s.must(json.Unmarshal(text, &s.backend.earlier))
}

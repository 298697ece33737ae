package incident

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// The first targets have failing series beside their healthy ones, as after a faulty release of
	// one service. Together they exceed a request of the default size, 2,000 samples.
	failingTargets = 4
	failingSeries  = 750 // of each

	// watchedStep selects the series whose age is queried. Querying all would load the machine
	// enough to change the ages.
	watchedStep = 25

	// maxLabels is Cortex's default limit for a series.
	maxLabels = 30
)

// targets serves the metrics "healthy" and "failing", and records the scrapes.
type targets struct {
	cfg         Config
	hasIncident atomic.Bool

	mu      sync.Mutex
	scrapes []int64 // Unix ms
}

func (t *targets) serveDiscovery(w http.ResponseWriter, r *http.Request) {
	var groups []testbed.Group
	for n := range t.cfg.Targets {
		name := strconv.Itoa(n)
		groups = append(groups, testbed.Group{
			Targets: []string{r.Host},
			Labels:  map[string]string{"job": "fleet", "instance": name, "__metrics_path__": "/metrics/" + name},
		})
	}

	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(groups)
}

func (t *targets) serveMetrics(w http.ResponseWriter, r *http.Request) {
	target, err := strconv.Atoi(r.PathValue("target"))
	if err != nil {
		http.NotFound(w, r)
		return
	}

	now := time.Now().UnixMilli()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	if _, err := w.Write(t.renderPage(target, now)); err != nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.scrapes = append(t.scrapes, now)
}

func (t *targets) renderPage(target int, value int64) (page []byte) {
	var extraLabels strings.Builder
	if t.cfg.Kind == InvalidLabels {
		for n := range maxLabels {
			fmt.Fprintf(&extraLabels, `,l%d="x"`, n)
		}
	}

	if target < failingTargets && t.hasFailingSeries() {
		for n := range failingSeries {
			page = fmt.Appendf(page, "failing{n=\"%d\"%s} %d\n", n, extraLabels.String(), value)
		}
	}

	for n := range t.cfg.Series {
		page = fmt.Appendf(page, "healthy{n=\"%d\",watched=\"%t\"} %d\n", n, n%watchedStep == 0, value)
	}
	return page
}

func (t *targets) hasFailingSeries() bool {
	switch t.cfg.Kind {
	case Outage:
		return false
	case SecondWriter:
		return true // the receiver accepts them until the other writer starts
	default:
		return t.hasIncident.Load()
	}
}

func (t *targets) countWatched() int {
	perTarget := (t.cfg.Series + watchedStep - 1) / watchedStep
	return t.cfg.Targets * perTarget
}

// countSamples returns the number of healthy samples that were served in p.
func (t *targets) countSamples(p period) (count int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, at := range t.scrapes {
		if p.contains(at) {
			count += t.cfg.Series
		}
	}
	return count
}

// runOtherWriter writes directly to the receiver until done is closed, if the incident needs that.
func (b *Bed) runOtherWriter(ctx context.Context, done <-chan struct{}) error {
	var series []labels.Labels
	var interval, lead time.Duration

	switch b.cfg.Kind {
	case SecondWriter:
		// With a clock that is ahead, the writer wins every race, however fast a collector sends.
		series = listFailingSeries()
		interval = 5 * time.Second
		lead = 3 * interval
	case Outage:
		// The window ends at the receiver's newest sample. It moves smoothly, as with many writers.
		series = []labels.Labels{labels.FromStrings("__name__", "heartbeat")}
		interval = 200 * time.Millisecond
	default:
		return nil
	}

	for tick := time.Tick(interval); ; {
		request := newWriteRequest(series, time.Now().Add(lead))
		if err := b.receiver.write(ctx, request); err != nil {
			return fmt.Errorf("send the other writer's samples: %w", err)
		}

		select {
		case <-tick:
		case <-done:
			return nil
		}
	}
}

// listFailingSeries returns the failing series of a SecondWriter, as collectors send them.
func listFailingSeries() (list []labels.Labels) {
	for target := range failingTargets {
		instance := strconv.Itoa(target)
		for n := range failingSeries {
			list = append(list, labels.FromStrings("__name__", "failing", "job", "fleet", "instance", instance, "n", strconv.Itoa(n)))
		}
	}
	return list
}

func newWriteRequest(series []labels.Labels, at time.Time) *prompb.WriteRequest {
	var request prompb.WriteRequest
	for _, s := range series {
		request.Timeseries = append(request.Timeseries, prompb.TimeSeries{
			Labels:  prompb.FromLabels(s, nil),
			Samples: []prompb.Sample{{Timestamp: at.UnixMilli()}},
		})
	}
	return &request
}

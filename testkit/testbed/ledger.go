package testbed

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A Report holds the counters of a Receiver.
type Report struct {
	Requests  int64 `json:"requests"` // accepted
	Refused   int64 `json:"refused"`  // rejected or left without a response
	WireBytes int64 `json:"wire_bytes"`
	Bytes     int64 `json:"bytes"` // after decompression

	Samples       int64 `json:"samples"`        // of the targets' own series, without markers
	ReportSamples int64 `json:"report_samples"` // of up and scrape_…, which the collector adds
	Stale         int64 `json:"stale"`          // staleness markers of any series
	Histograms    int64 `json:"histograms"`
	Exemplars     int64 `json:"exemplars"`
	Metadata      int64 `json:"metadata"`

	Scrapes    int64         `json:"scrapes"`      // distinct scrapes that arrived
	Duplicates int64         `json:"duplicates"`   // scrapes that arrived again
	OutOfOrder int64         `json:"out_of_order"` // scrapes that first arrived after a later scrape of their target
	Late       int64         `json:"late"`         // scrapes whose lag exceeded ReceiverConfig.LateAfter
	LagP50     time.Duration `json:"lag_p50"`      // from a scrape's time to its arrival; rounded up to a power of 2 ms
	LagP99     time.Duration `json:"lag_p99"`

	// With ReceiverConfig.Verify:
	Series           int64 `json:"series"`              // distinct series
	SeriesOutOfOrder int64 `json:"series_out_of_order"` // samples that are older than their series' newest
	SeriesRepeated   int64 `json:"series_repeated"`     // samples at the time of their series' newest

	Increase float64 `json:"increase"` // with Verify: the sum of the differences between consecutive Samples of a series
}

// A ledger counts the data that a Receiver accepts.
type ledger struct {
	Report
	cfg      ReceiverConfig
	targets  map[string]*targetArrivals
	lag      [40]int64        // number of scrapes by bits.Len of their lag in ms
	newest   map[uint64]Point // hash of labels -> the newest time and the latest value
	recorded map[string][]Point
	names    map[uint64]string // hash of labels -> key of recorded
	scratch  []byte
}

// targetArrivals tracks the received scrapes of one target.
type targetArrivals struct {
	seen   []uint8 // how often each count arrived, up to 255
	newest int64   // time of the newest scrape that arrived, Unix ms
}

func (l *ledger) init(cfg ReceiverConfig) {
	l.cfg = cfg
	l.targets = map[string]*targetArrivals{}
	l.newest = map[uint64]Point{}
	l.recorded = map[string][]Point{}
	l.names = map[uint64]string{}
}

// countSeries counts one series of a request that arrived at now.
func (l *ledger) countSeries(s *series, now time.Time) {
	name := string(s.labelValue("__name__"))
	isReport := name == "up" || strings.HasPrefix(name, "scrape_")
	for _, p := range s.points {
		switch {
		case p.Stale():
			l.Stale++
		case isReport:
			l.ReportSamples++
		default:
			l.Samples++
		}
	}
	l.Histograms += int64(s.histograms)
	l.Exemplars += int64(s.exemplars)

	if name == "testbed_scrapes_total" {
		l.countScrapes(string(s.labelValue("target")), s.points, now)
	}
	if l.cfg.Verify {
		l.verifySeries(s, isReport)
	}
	if l.cfg.Record {
		l.storeSamples(s)
	}
}

// storeSamples stores the samples of a series. Its labels are formatted only once, because that costs
// more than the rest of a request.
func (l *ledger) storeSamples(s *series) {
	hash := l.hashLabels(s)
	name, ok := l.names[hash]
	if !ok {
		name = formatLabels(s)
		l.names[hash] = name
	}
	l.recorded[name] = append(l.recorded[name], s.points...)
}

// countScrapes records the testbed_scrapes_total samples of one target.
func (l *ledger) countScrapes(target string, points []Point, now time.Time) {
	a := l.targets[target]
	if a == nil {
		a = &targetArrivals{}
		l.targets[target] = a
	}

	for _, p := range points {
		if p.Stale() || p.V < 1 {
			continue
		}
		l.countScrape(a, p, now)
	}
}

func (l *ledger) countScrape(a *targetArrivals, p Point, now time.Time) {
	seq := int(p.V)
	for seq >= len(a.seen) {
		a.seen = append(a.seen, 0)
	}

	duplicate := a.seen[seq] > 0
	a.seen[seq] = min(a.seen[seq], 254) + 1
	if duplicate {
		l.Duplicates++
		return
	}

	l.Scrapes++
	if p.T < a.newest {
		l.OutOfOrder++
	}
	a.newest = max(a.newest, p.T)

	lag := max(now.UnixMilli()-p.T, 0)
	l.lag[min(bits.Len64(uint64(lag)), len(l.lag)-1)]++
	if lag > l.cfg.LateAfter.Milliseconds() {
		l.Late++
	}
}

func (l *ledger) hashLabels(s *series) uint64 {
	l.scratch = l.scratch[:0]
	for _, pair := range s.labels {
		l.scratch = append(append(l.scratch, pair[0]...), 0xff)
		l.scratch = append(append(l.scratch, pair[1]...), 0xff)
	}
	return xxhash.Sum64(l.scratch)
}

// verifySeries counts the out-of-order and repeated timestamps of one series, and its increase.
func (l *ledger) verifySeries(s *series, isReport bool) {
	key := l.hashLabels(s)
	newest, known := l.newest[key]
	for _, p := range s.points {
		switch {
		case known && p.T < newest.T:
			l.SeriesOutOfOrder++
		case known && p.T == newest.T:
			l.SeriesRepeated++
		}

		// JSON has no NaN and no infinities.
		difference := p.V - newest.V
		if known && !isReport && math.Abs(difference) < math.MaxFloat32 {
			l.Increase += difference
		}

		newest = Point{T: max(newest.T, p.T), V: p.V}
		known = true
	}
	l.newest[key] = newest
}

// formatLabels returns the labels of s as {a="b",c="d"}, sorted.
func formatLabels(s *series) string {
	pairs := make([]string, len(s.labels))
	for i, l := range s.labels {
		pairs[i] = fmt.Sprintf("%s=%q", l[0], l[1])
	}
	slices.Sort(pairs)
	return "{" + strings.Join(pairs, ",") + "}"
}

// snapshot returns the counters with the derived fields filled in.
func (l *ledger) snapshot() Report {
	r := l.Report
	r.Series = int64(len(l.newest))
	r.LagP50 = l.lagQuantile(0.5)
	r.LagP99 = l.lagQuantile(0.99)
	return r
}

// lagQuantile returns an upper bound for the q-quantile of the scrape lag.
func (l *ledger) lagQuantile(q float64) time.Duration {
	rest := int64(q * float64(l.Scrapes))
	for i, n := range l.lag {
		rest -= n
		if rest < 0 {
			return time.Duration(1<<i) * time.Millisecond
		}
	}
	return 0
}

// arrivalCount returns how often scrape seq of target arrived.
func (l *ledger) arrivalCount(target string, seq uint64) int {
	if a := l.targets[target]; a != nil && seq < uint64(len(a.seen)) {
		return int(a.seen[seq])
	}
	return 0
}

package statsd

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func newTestReceiver(t testing.TB, account *memory.Account) *Receiver {
	r := New(slog.New(slog.DiscardHandler))
	const mapping = "mappings:\n- {match: hist.*, name: hist, observer_type: histogram}\n" +
		"- {match: dropped.*, name: dropped, action: drop}\n- {match: negated.*, name: negated, scale: -1}\n"
	if err := r.Set(Settings{Mapping: mapping, DogStatsD: true, InfluxDB: true, Librato: true, SignalFX: true, Memory: account}); err != nil {
		t.Fatal(err)
	}
	return r
}

// listValues returns the values of the received counters and the counts of the received timers.
func (r *Receiver) listValues() (list []string) {
	families, _ := r.receivedMetrics.Gather()
	for _, f := range families {
		for _, m := range f.Metric {
			list = append(list, fmt.Sprint(f.GetName(), "=", m.GetCounter().GetValue()+float64(m.GetSummary().GetSampleCount()+m.GetHistogram().GetSampleCount())))
		}
	}
	return list
}

var hostileLines = []string{
	"t:12|ms|#quantile:0.9", "hist.a:12|ms|#le:1", "queue]a[:1|c", "t:1|ms|@0.000000001", "t:1|d|#a:b|@1e-300",
	"t:1|c:1|h|@1e-9", "t:" + strings.Repeat("1:", 1000) + "1|ms|@0.001",
}

func TestHostileLineDoesNotAffectOthers(t *testing.T) {
	for _, line := range hostileLines {
		r := newTestReceiver(t, nil)
		r.handlePacket(line + "\ngood:1|c|@0.000001\nrare:1|ms|@0.001|#a:b:c")
		if got := fmt.Sprint(r.listValues()); got != "[good=1e+06 rare=1000]" {
			t.Errorf("after %.40q: %s", line, got)
		}
	}
}

func TestKnownSeriesContinueWhenTheMemoryIsFull(t *testing.T) {
	account, heap := memorytest.NewAccount(1 << 20)
	r := newTestReceiver(t, account)
	r.handlePacket("known:1|c")
	heap.SetLive(1 << 20)
	account.Check(1 << 20) // the budget reads the heap
	r.handlePacket("known:1|c\nnew:1|c\ngauge:1|g\ntimer:1|ms\nhist.a:1|ms")
	if got, rejected := fmt.Sprint(r.listValues()), account.LoadRejections().Series; got != "[known=2]" || rejected != 4 {
		t.Errorf("got %s, and %d rejections; want [known=2] and 4", got, rejected)
	}
}

func TestExpiredSeriesReleaseTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account, _ := memorytest.NewAccount(1 << 20)
		r := New(slog.New(slog.DiscardHandler))
		if err := r.Set(Settings{Mapping: "defaults: {ttl: 1m}", Memory: account}); err != nil {
			t.Fatal(err)
		}
		expect := func(series int) {
			t.Helper()
			r.Gather()
			if got := r.registry.servedBytes / (servedBytes + 4); got != series { // a name of one byte
				t.Errorf("memory is reserved for %d series; want %d", got, series)
			}
		}
		r.handlePacket("a:1|c\nb:1|c")
		expect(2)
		time.Sleep(2 * time.Minute)
		r.handlePacket("a:1|c")
		expect(1)
	})
}

func FuzzPacket(f *testing.F) {
	for _, line := range hostileLines[:6] {
		f.Add(line)
	}
	f.Add("a,b=c:1|c\nd#e=f:+2|g\ng[h=i]:1:2|h|@0.5\nj:1|s")
	f.Fuzz(func(t *testing.T, packet string) {
		r := newTestReceiver(t, nil)
		r.handlePacket(packet)
		r.handlePacket("zz_fuzz_marker:1|c")
		if got := fmt.Sprint(r.listValues()); !strings.Contains(got, "zz_fuzz_marker=") && !strings.Contains(packet, "marker") {
			t.Errorf("the next line is not counted: %s", got)
		}
	})
}

func TestLinesOfRejectedSeriesCountAsFailed(t *testing.T) {
	f := func(packet string, forwarded, failed int64) {
		t.Helper()
		r := newTestReceiver(t, nil)
		r.Ledger = accounting.NewLedger()
		r.handlePacket(packet)
		if got := r.Ledger.CountAdded(accounting.Lines); got.Out != forwarded || got.Failed != failed {
			t.Errorf("%q: got %+v, want %d forwarded and %d failed", packet, got, forwarded, failed)
		}
	}
	f("a:1|c\nb:1|g\nc:1|ms", 3, 0)
	f("a:1|c\na:1|g\na:1|c", 2, 1)
	f("a:1|g\na:1|c\na:1|ms", 1, 2)
	f("a:1|ms|#quantile:1\nb:1|c|#quantile:1", 1, 1)
	f("nonsense", 0, 1)
	f("a:-1|c\na:0|c\nb:-1|g", 2, 1)
	f("dropped.a:-1|c\nnegated.a:-1|c", 2, 0)
}

func TestConflictOfTypesIsExplained(t *testing.T) {
	r := newTestReceiver(t, nil)
	r.handleLine("a:1|c")
	if err := r.applyLineLocked("a:1|g"); err == nil || !strings.Contains(err.Error(), "a conflicts with a metric of another type") {
		t.Errorf("got %v", err)
	}
}

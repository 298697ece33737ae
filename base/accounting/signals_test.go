package accounting

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func newBalance(id string, role Role, unit Unit, c Counts) Balance {
	return Balance{Component: id, Role: role, Totals: []Account{{Unit: unit, Counts: c}}}
}

func TestSignalsCountEachItemOnce(t *testing.T) {
	type totals = map[Unit]Throughput[int64]
	isRelay := func(id string) bool { return id == "otelcol.exporter.loadbalancing.peers" }
	f := func(name string, want totals, nodes ...[]Balance) {
		t.Helper()
		var parts [][]Signal
		for _, balances := range nodes {
			parts = append(parts, SumSignals(balances, time.Time{}, isRelay))
		}

		got := totals{}
		for _, s := range MergeSignals(parts) {
			got[s.Unit] = s.Counts
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}

	f("a chain through OTLP", totals{Samples: {In: 100, Delivered: 70, Dropped: 20, Lost: 10}}, []Balance{
		newBalance("prometheus.scrape.a", RoleSource, Samples, Counts{Out: 100}),
		newBalance("prometheus.scrape.a", RoleSource, Scrapes, Counts{Out: 1, Failed: 1}),
		newBalance("module.a/prometheus.relabel.a", RoleProcessor, Samples, Counts{Out: 80, Dropped: 20}),
		newBalance("otelcol.receiver.prometheus.a", RoleConverter, DataPoints, Counts{Out: 80}),
		newBalance("otelcol.exporter.otlp.a", RoleWriter, DataPoints, Counts{Out: 70, Failed: 10}),
	})
	f("spans become samples", totals{Spans: {In: 50}, Samples: {Delivered: 7}}, []Balance{
		newBalance("otelcol.receiver.otlp.a", RoleSource, Spans, Counts{Out: 50}),
		newBalance("otelcol.connector.spanmetrics.a", RoleProcessor, Spans, Counts{Out: 50, Merged: 50}),
		newBalance("otelcol.exporter.prometheus.a", RoleConverter, DataPoints, Counts{Out: 2, Merged: 2}),
		newBalance("otelcol.exporter.prometheus.a", RoleConverter, Samples, Counts{Out: 7, Created: 7}),
		newBalance("prometheus.remote_write.a", RoleWriter, Samples, Counts{Out: 7}),
	})
	f("returned lines are read again", totals{Lines: {In: 5, Delivered: 5}}, []Balance{
		newBalance("loki.source.file.a", RoleSource, Lines, Counts{Out: 5, Failed: 15, Returned: 15}),
		newBalance("loki.write.a", RoleWriter, Lines, Counts{Out: 5, Failed: 15, Returned: 15}),
	})
	f("refused spans are not sent again", totals{Spans: {In: 4, Lost: 4}}, []Balance{
		newBalance("otelcol.receiver.otlp.a", RoleSource, Spans, Counts{Failed: 4, Returned: 4, Refused: 4}),
		newBalance("otelcol.processor.filter.a", RoleProcessor, Spans, Counts{Failed: 4}),
	})
	f("a returned profile is not fetched again", totals{Profiles: {In: 3, Lost: 3}}, []Balance{
		newBalance("pyroscope.scrape.a", RoleSampler, Profiles, Counts{Failed: 3, Returned: 3}),
		newBalance("pyroscope.write.a", RoleWriter, Profiles, Counts{Failed: 3, Returned: 3}),
	})
	f("spans are routed to a peer", totals{Spans: {In: 40, Delivered: 40}}, []Balance{
		newBalance("otelcol.receiver.otlp.front", RoleSource, Spans, Counts{Out: 40}),
		newBalance("otelcol.exporter.loadbalancing.peers", RoleWriter, Spans, Counts{Out: 40}),
	}, []Balance{
		newBalance("otelcol.receiver.otlp.back", RoleSource, Spans, Counts{Out: 40}),
		newBalance("otelcol.exporter.otlp.a", RoleWriter, Spans, Counts{Out: 40}),
	})
	f("no signal is in use", totals{}, []Balance{
		newBalance("prometheus.exporter.statsd.a", RoleExporter, Lines, Counts{Out: 9, Merged: 9, Failed: 1}),
		newBalance("loki.write.a", RoleWriter, Lines, Counts{}),
	})
}

func TestDeclaredRoleAppliesToAnyName(t *testing.T) {
	l := NewLedger()
	l.SetRole(RoleSource)
	l.AddForwarded(Lines, 7, nil)

	balances := []Balance{l.Report("acme.reader.a", Query{}, time.Now())}
	if got := SumSignals(balances, time.Now(), nil); len(got) != 1 || got[0].Counts.In != 7 {
		t.Errorf("got %+v; want an input of 7 lines", got)
	}
}

func TestItemsAtADeadEndAreInTheSum(t *testing.T) {
	l := NewLedger()
	l.NoteReload(time.Now())
	l.SetDeadEnds([]Unit{Lines})
	l.SetSteps(Lines, nil).Add(Counts{Out: 600, Held: 10}, nil)
	l.AddForwarded(LogRecords, 390, nil)

	balances := []Balance{
		newBalance("loki.source.file.a", RoleSource, Lines, Counts{Out: 1000}),
		l.Report("loki.process.a", Query{}, time.Now()),
	}
	got := SumSignals(balances, time.Now(), nil)[0]
	if want := (Throughput[int64]{In: 1000, Dropped: 990}); got.Counts != want || got.Queued != 10 {
		t.Errorf("got %+v", got)
	}

	// A new component without receivers may exist only for its metrics.
	if findings := l.Diagnose("loki.process.a", time.Now()); len(findings) > 0 {
		t.Errorf("got %+v", findings)
	}
}

func TestLastPointShowsAnOutageInFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		l.SetRole(RoleSource)
		simulate(l, 5*time.Minute+10*time.Second, func(time.Duration) { l.AddForwarded(Lines, 50, nil) })
		simulate(l, ShortInterval, func(time.Duration) {})

		q := Query{End: time.Now(), WithIntervals: true}
		points := SumSignals([]Balance{l.Report("loki.source.file.a", q, q.End)}, q.End, nil)[0].History
		before, last := points[len(points)-3], points[len(points)-1]
		if before.In != 10 || last.In != 0 || !last.At.Equal(q.End) {
			t.Errorf("%+v is followed by %+v", before, last)
		}
	})
}

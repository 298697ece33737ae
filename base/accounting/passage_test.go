package accounting

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadEndNeedsAnIdleWriterOfItsSignal(t *testing.T) {
	declared := map[string]Station{
		"loki.process.unconnected":   {IsUnconnected: true},
		"loki.write.rare":            {Exit: Lines},
		"loki.write.w":               {Exit: Lines},
		"module/loki.write.w":        {Exit: Lines},
		"otelcol.exporter.otlp.w":    {UsesOTLP: true},
		"otelcol.processor.filter.f": {UsesOTLP: true, MayDefer: true},
		"prometheus.aggregate.a":     {MayDefer: true},
		"prometheus.remote_write.w":  {Exit: Samples},
		"pyroscope.write.w":          {Exit: Profiles},
	}

	type entries = map[string]Entry
	f := func(want string, components entries) {
		t.Helper()
		var stations []Station
		for _, id := range slices.Sorted(maps.Keys(components)) {
			s := declared[id]
			s.ID = id
			role := RoleProcessor
			if s.Exit != "" || id == "otelcol.exporter.otlp.w" {
				role = RoleWriter
			}
			s.Ledger = NewLedger()
			s.Ledger.SetRole(role)
			s.Ledger.Add(components[id])
			stations = append(stations, s)
		}

		if got := formatFindings(TracePassage(stations, time.Now()).DeadEnds); got != want {
			t.Errorf("%v: got %q; want %q", components, got, want)
		}
		if got := TracePassage(stations, time.Now().Add(dropReportSpan)).DeadEnds; len(got) > 0 {
			t.Errorf("%v is still reported", got)
		}
	}
	drop := func(u Unit) Entry { return Entry{Unit: u, Dropped: 9} }
	pass := Entry{Unit: Lines, Out: 1}
	merge := Entry{Unit: Samples, Out: 1, Merged: 1}

	f("is-dead-end 9/0 lines", entries{"loki.process.p": drop(Lines), "loki.write.w": {}})
	f("is-dead-end 1/0 lines", entries{"loki.process.unconnected": pass, "module/loki.write.w": {}})
	f("is-dead-end 9/0 samples", entries{"prometheus.relabel.r": drop(Samples), "prometheus.remote_write.w": {}})
	f("is-dead-end 9/0 profiles", entries{"pyroscope.relabel.r": drop(Profiles), "pyroscope.write.w": {}})
	f("is-dead-end 9/0 spans", entries{"otelcol.processor.filter.f": drop(Spans), "otelcol.exporter.otlp.w": {}})
	f("is-dead-end 9/0 data points", entries{"otelcol.processor.filter.f": drop(DataPoints), "prometheus.remote_write.w": {}})

	f("", entries{"loki.process.unconnected": pass})
	f("", entries{"loki.process.p": drop(Lines), "prometheus.remote_write.w": {}, "otelcol.exporter.otlp.w": {}})
	f("", entries{"loki.process.rare": drop(Lines), "loki.write.rare": {}, "loki.write.w": pass})
	f("", entries{"prometheus.relabel.r": drop(Samples), "prometheus.aggregate.a": merge, "prometheus.remote_write.w": {}})
}

func TestLossKeepsItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		l.Add(Entry{Unit: Lines, Errors: 1})
		time.Sleep(7 * time.Second)

		start := time.Now()
		simulate(l, 2*historySpan, func(time.Duration) {
			l.AddFailed(Lines, 1, Failure{Error: "no"})
			if f := l.Diagnose("a", time.Now())[0]; !f.Since.Equal(start) || !f.Latest.Equal(time.Now()) {
				t.Fatalf("after %s: %+v", time.Since(start), f)
			}
		})
	})
}

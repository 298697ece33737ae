package pipeline

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestItemsWithoutAReceiverAreDropped(t *testing.T) {
	const config = `test.source "s" { forward_to = [%s] }
		test.sink "out" { }`

	synctest.Test(t, func(t *testing.T) {
		p, stop := startPipeline(t, newTestConfig(newRecorder(), nil), fmt.Sprintf(config, ""))
		defer stop()

		f := func(receivers string, want accounting.Counts) {
			t.Helper()
			if err := p.Load(mainSource(fmt.Sprintf(config, receivers))); err != nil {
				t.Fatal(err)
			}
			for _, ledger := range p.store.listLedgers("test.source.s") {
				ledger.AddForwarded(accounting.Lines, 5, nil)
			}

			if got := p.ListBalances(accounting.Query{Component: "test.source.s"})[0].Totals[0].Counts; got != want {
				t.Errorf("with [%s]: got %+v; want %+v", receivers, got, want)
			}
		}
		f("", accounting.Counts{Dropped: 5})
		f("test.sink.out.receiver", accounting.Counts{Out: 5, Dropped: 5})
		f("", accounting.Counts{Out: 5, Dropped: 10})
	})
}

func TestEachListOfAnOutputBlockMayBeADeadEnd(t *testing.T) {
	var args struct {
		Output struct {
			Logs   []any `alloy:"logs,attr,optional"`
			Traces []any `alloy:"traces,attr,optional"`
		} `alloy:"output,block"`
	}
	args.Output.Logs = []any{nil}

	if got := listDeadEnds(args); !slices.Equal(got, []accounting.Unit{accounting.Spans}) {
		t.Errorf("got %v", got)
	}
}

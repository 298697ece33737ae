package components

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Items enter at a component that has only an output, and are delivered by one that has only an input.
func TestEachComponentHasItsRoleInTheOverview(t *testing.T) {
	hasField := func(s reflect.Type, a, b string) bool {
		_, ok := cmp.Or(s, reflect.TypeFor[struct{}]()).FieldByNameFunc(func(name string) bool { return name == a || name == b })
		return ok
	}

	for _, k := range All() {
		if k.Data == "" || k.Data == live.Targets || strings.HasPrefix(k.Name, "prometheus.exporter.") {
			continue
		}

		hasInput := hasField(k.Exports, "Receiver", "Input")
		hasOutput := !hasInput || hasField(k.Arguments(), "ForwardTo", "Output") // some sources nest forward_to
		account := accounting.Account{Unit: accounting.Spans, Counts: accounting.Counts{Out: 1, Dropped: 1}}
		balance := accounting.Balance{Component: k.Name + ".a", Totals: []accounting.Account{account}}
		got := accounting.SumSignals([]accounting.Balance{balance}, time.Time{}, func(string) bool { return false })[0].Counts
		if (got.In > 0) == hasInput || (got.Delivered > 0) == hasOutput {
			t.Errorf("%s (input %t, output %t) counts %+v; see rolePrefixes in package accounting", k.Name, hasInput, hasOutput, got)
		}
	}
}

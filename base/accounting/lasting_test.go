package accounting

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
)

func TestPollReportsOnlyLastingFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := NewLedger()
		ctx, cancel := context.WithCancel(NewContext(t.Context(), ledger))
		results := make(chan map[string]string)
		announced := 0
		go PollFaults(ctx, condition.InputInvalid, func() map[string]string { return <-results }, func(condition.Condition) { announced++ })

		f := func(faults map[string]string, want ...string) {
			t.Helper()
			results <- faults
			synctest.Wait()
			conditiontest.Check(t, ledger.Conditions(), want...)
		}
		f(map[string]string{"a": "x", "b": "x"})
		f(map[string]string{"a": "y"}, "input-invalid a: y")
		f(map[string]string{"a": "y", "b": "x"}, "input-invalid a: y")
		f(map[string]string{"b": "x"}, "input-invalid b: x")

		cancel()
		synctest.Wait()
		conditiontest.Check(t, ledger.Conditions())
		if announced != 2 {
			t.Errorf("got %d new conditions, want 2", announced)
		}
	})
}

func TestOperationIgnoresASingleFailure(t *testing.T) {
	o := Operation{Conditions: &condition.Set{}, Code: condition.StorageFailing, Endpoint: "a", Effect: "effect"}
	f := func(err error, want ...string) {
		t.Helper()
		o.Observe(err)
		conditiontest.Check(t, o.Conditions, want...)
	}

	full := errors.New("full")
	f(full)
	f(nil)
	f(full)
	f(full, "storage-failing a: full; effect")
	f(nil)
}

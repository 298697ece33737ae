package pipeline

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestStartOfUnhealthyStateIsKept(t *testing.T) {
	var st store
	var i instance
	f := func(state component.HealthState, second int64, want time.Time) {
		t.Helper()
		got := st.trackUnhealthy(&i, component.Health{State: state, Since: time.Unix(second, 0)})
		if !got.Equal(want) {
			t.Errorf("at second %d: got %v; want %v", second, got, want)
		}
	}

	f(component.Unhealthy, 1, time.Unix(1, 0))
	f(component.Unhealthy, 60, time.Unix(1, 0))
	f(component.Healthy, 70, time.Time{})
	f(component.Unhealthy, 80, time.Unix(80, 0))
}

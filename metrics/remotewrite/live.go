package remotewrite

import (
	"fmt"

	"github.com/divvy-collector/divvy/telemetry"
)

// revealDropped makes the sources resolve their series again if there are rules, because a dropped series is
// published only then.
func (w *Writer) revealDropped() {
	w.mu.Lock()
	defer w.mu.Unlock()

	next := *w.state.Load()
	for _, rules := range next.current.variants {
		if len(rules) > 0 {
			next.epoch = telemetry.NextEpoch()
		}
	}
	w.state.Store(&next)
}

// publishLiveLocked sends the samples of b to the live debugging feed as the first endpoint
// receives them: with external labels and after its rules. The caller must hold the read locks of
// st.
func (w *Writer) publishLiveLocked(st *state, b *telemetry.Batch) {
	if len(st.endpoints) == 0 {
		return
	}

	enc := newEncoder(st.endpoints[0], st, st.endpoints[0].config.Load(), 0)
	publish := func(h telemetry.Handle, t int64, value any) {
		line, ok := enc.lookupSeries(h)
		if !ok {
			return
		}
		w.cfg.Live.Publish(func() string {
			return fmt.Sprintf("sample: ts=%d, labels=%s, value=%v", t, line.LabelsLocked(), value)
		})
	}

	for _, s := range b.Samples {
		publish(s.Handle, s.T, s.V)
	}
	for _, s := range b.Histograms {
		if s.H != nil {
			publish(s.Handle, s.T, s.H)
		} else {
			publish(s.Handle, s.T, s.FH)
		}
	}
}

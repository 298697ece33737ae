package push

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// recordFingerprints adds the fingerprints of p to the recorder of ctx, if it has one.
func (w *Writer) recordFingerprints(ctx context.Context, p profiles.Profile) {
	recorder := duplicates.FindRecorder(ctx)
	if recorder == nil {
		return
	}

	series := labels.StableHash(finaliseLabels(p.Labels, *w.external.Load()))
	for _, e := range w.set.Handlers() {
		c := e.config.Load()
		receiver := duplicates.NewReceiver(c.URL, c.Headers, writer.FindUsername(c.HTTP))
		recorder.List = append(recorder.List, duplicates.Fingerprint{Receiver: receiver, Series: series})
	}
}

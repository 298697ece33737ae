package differential

import (
	"context"
	"sync"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A recordingSink collects batches like the oracle's storage.
type recordingSink struct {
	recorder batchRecorder
	id       telemetry.SinkID

	mu    sync.Mutex
	refs  map[string]int
	names []string
	md    []*telemetry.Metadata
	sent  map[int]telemetry.Metadata
}

func newRecordingSink() *recordingSink {
	return &recordingSink{
		id: telemetry.NewSinkID(), refs: map[string]int{}, names: []string{""},
		md: []*telemetry.Metadata{nil}, sent: map[int]telemetry.Metadata{},
	}
}

func (r *recordingSink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := lset.String()
	i, ok := r.refs[text]
	if !ok {
		i = len(r.names)
		r.refs[text] = i
		r.names, r.md = append(r.names, text), append(r.md, nil)
	}
	r.md[i] = aggregation.WithoutHint(md)
	return r.id.Handle(i)
}

func (r *recordingSink) Epoch() telemetry.Epoch { return 1 }

func (r *recordingSink) Append(b *telemetry.Batch) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out batch
	name := func(h telemetry.Handle) string {
		i, _ := r.id.Index(h)
		if md := r.md[i]; md != nil && r.sent[i] != *md {
			r.sent[i] = *md
			out.addMetadata(r.names[i], string(md.Type), md.Unit, md.Help)
		}
		return r.names[i]
	}
	for _, s := range b.Samples {
		out.addSample(name(s.Handle), s.T, s.V)
	}
	for _, h := range b.Histograms {
		out.addHistogram(name(h.Handle), h.T, h.H, h.FH)
	}
	for _, e := range b.Exemplars {
		out.addExemplar(name(e.Handle), e.Exemplar)
	}
	r.recorder.add(out)
	return nil
}

func (r *recordingSink) Flush(context.Context) error { return nil }
func (r *recordingSink) Release([]telemetry.Handle)  {}

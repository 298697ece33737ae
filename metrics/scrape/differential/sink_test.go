package differential

import (
	"context"
	"sync"

	"github.com/divvy-collector/divvy/telemetry"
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

func (o *recordingSink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	o.mu.Lock()
	defer o.mu.Unlock()
	text := lset.String()
	i, ok := o.refs[text]
	if !ok {
		i = len(o.names)
		o.refs[text] = i
		o.names, o.md = append(o.names, text), append(o.md, nil)
	}
	o.md[i] = md
	return o.id.Handle(i)
}

func (o *recordingSink) Epoch() telemetry.Epoch { return 1 }

func (o *recordingSink) Append(b *telemetry.Batch) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	var out batch
	name := func(h telemetry.Handle) string {
		i, _ := o.id.Index(h)
		if md := o.md[i]; md != nil && o.sent[i] != *md {
			o.sent[i] = *md
			out.addMetadata(o.names[i], string(md.Type), md.Unit, md.Help)
		}
		return o.names[i]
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
	o.recorder.add(out)
	return nil
}

func (o *recordingSink) Flush(context.Context) error { return nil }
func (o *recordingSink) Release([]telemetry.Handle)  {}

package otelcol

import (
	"cmp"
	"context"
	"time"

	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A sampler is an instance behind a journal of ours.
type sampler struct {
	*instance
	journal *otel.Journal
}

// newSampler puts a journal before i.
func newSampler(env kinds.Env, i *instance) sampler {
	s := sampler{i, otel.NewJournal(env.Dir, env.Log, i.runner.Door())}
	s.hold()
	env.Export(consumerExports{Consumer{s.journal.Door()}})
	return s
}

// hold tells the journal how long the processor keeps spans. It decides once a second, about
// traces of whole seconds.
func (s sampler) hold() {
	wait, _ := s.last.values["decision_wait"].(time.Duration)
	s.journal.Hold(cmp.Or(wait, 30*time.Second) + 2*time.Second)
}

// Update replaces the processor.
func (s sampler) Update(args any) error {
	defer s.hold()
	return s.instance.Update(args)
}

// Run samples until ctx is done, and then decides about the traces that are left.
func (s sampler) Run(ctx context.Context) error { return s.journal.Run(ctx, s.begin(ctx)) }

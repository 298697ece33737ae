package otelcol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/internal/admission"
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
	s.journal.Limiter = admission.NewTraces(env.Memory)
	s.hold()
	exportInput(env, s.journal.Door())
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

// checkPolicies finds numeric policies without a bound, at any depth. The library takes 0 for a
// missing bound, and panics at its first decision if both are missing.
func checkPolicies(m values) error {
	var errs []error
	if m["type"] == "numeric_attribute" {
		bounds, _ := m["numeric_attribute"].(values)
		low, _ := bounds["min_value"].(int64)
		high, _ := bounds["max_value"].(int64)
		if low == 0 && high == 0 {
			errs = append(errs, fmt.Errorf("policy %q: min_value or max_value must be set to another number than 0, which means no bound", m["name"]))
		}
	}
	for _, v := range m {
		list, _ := v.([]any)
		for _, inner := range append(list[:len(list):len(list)], v) {
			if block, ok := inner.(values); ok {
				errs = append(errs, checkPolicies(block))
			}
		}
	}
	return errors.Join(errs...)
}

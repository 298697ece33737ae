package otelcol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/memorylimit"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/tailsampling"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A tailSampler is an instance behind a store.Journal.
type tailSampler struct {
	*instance
	journal *store.Journal
	state   *tailsampling.Tenants // outlives each processor
}

// newTailSampler returns a tailSampler without a journal. Its transfers use the backlog route.
func newTailSampler(env kinds.Env, i *instance) *tailSampler {
	s := &tailSampler{instance: i}
	s.state = tailsampling.NewTenants(tailsampling.Config{
		Log:             env.Log,
		Registry:        env.Registry,
		Memory:          env.Memory,
		Send:            env.HandOver,
		Self:            env.Self,
		View:            env.View,
		ShutdownTimeout: env.HandOverTimeout,
		OnSent:          s.finishTransfer,
	})
	return s
}

func (s *tailSampler) newFactory(o otel.Origin) component.Factory {
	return s.state.Ensure(o).NewFactory()
}

// addJournal puts a journal before the runner of the instance.
func (s *tailSampler) addJournal(env kinds.Env) {
	s.journal = store.NewJournal(env.Dir, env.Log, s.runner.Gate())
	s.journal.Limiter = memorylimit.NewTraces(env.Memory)
	s.journal.Tracker = s.state
	s.updateRetention()

	s.runner.Gate().CountIn(env.Flow.Ledger(), env.Live, otel.Holds)
	exportInput(env, s.journal.Gate(), otel.Queues)
}

// finishTransfer is called for spans that their owner has stored. They count only on that node.
func (s *tailSampler) finishTransfer(o otel.Origin, spans []ptrace.Traces) {
	s.journal.Cancel(o, spans)
	for _, d := range spans {
		n := int64(d.SpanCount())
		s.outlet.Flow.Ledger().Add(accounting.Entry{Unit: accounting.Spans, Held: -n})
	}
}

// ListCounts implements component.Accountant. Spans that are neither forwarded nor undecided were dropped.
func (s *tailSampler) ListCounts() []accounting.Entry {
	held := s.outlet.Flow.Ledger().CountAdded(accounting.Spans).Held
	dropped := max(held-int64(s.state.CountUndecided()), 0)
	return []accounting.Entry{{Unit: accounting.Spans, Dropped: dropped, Held: -dropped}}
}

// updateRetention sets the journal's retention to the time for which the processor keeps spans. It
// adds two seconds, because the processor decides once a second on batches of one second.
func (s *tailSampler) updateRetention() {
	wait, _ := s.last.values["decision_wait"].(time.Duration)
	s.journal.Hold(cmp.Or(wait, 30*time.Second) + 2*time.Second)
}

// Update replaces the processor.
func (s *tailSampler) Update(args any) error {
	defer s.updateRetention()
	return s.instance.Update(args)
}

// ReceiveBacklog accepts the undecided spans or the decisions of another node.
func (s *tailSampler) ReceiveBacklog(ctx context.Context, request []byte) error {
	o, message := otel.CutOrigin(request)
	ctx = o.Restore(ctx)
	if s.journal.ExtractOrigin(ctx) != o {
		return errors.New("the exporters of this node forward other headers, so the spans would lose their tenant")
	}

	// A request without spans starts the processor of a new tenant, whose limits apply to the message.
	if o != "" {
		if err := s.runner.Gate().Traces(ctx, ptrace.NewTraces()); err != nil {
			return err
		}
	}
	return s.state.Ensure(o).Receive(ctx, message, s.journal.Gate().Traces)
}

// Run samples until ctx is done. Then it transfers the traces of other nodes, and decides the rest.
func (s *tailSampler) Run(ctx context.Context) error { return s.journal.Run(ctx, s.startDetached(ctx)) }

// checkPolicies finds numeric policies without a bound, at any depth. Upstream treats 0 as a
// missing bound, and panics at its first decision if both are missing.
func checkPolicies(m values) error {
	var errs []error
	if m["type"] == "numeric_attribute" {
		bounds, _ := m["numeric_attribute"].(values)
		low, _ := bounds["min_value"].(int64)
		high, _ := bounds["max_value"].(int64)
		if low == 0 && high == 0 {
			errs = append(errs, fmt.Errorf("policy %q: min_value or max_value must be set to a number other than 0, "+
				"which means no bound", m["name"]))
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

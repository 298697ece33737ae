package adapter

import (
	"context"
	"errors"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// RelabelArguments are the arguments of loki.relabel and pyroscope.relabel. R is the type of their
// receivers.
type RelabelArguments[R any] struct {
	ForwardTo []R          `alloy:"forward_to,attr"`
	Rules     []*args.Rule `alloy:"rule,block,optional"`

	// MaxCacheSize is the approximate number of streams or series whose labels are cached.
	MaxCacheSize int `alloy:"max_cache_size,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *RelabelArguments[R]) SetToDefault() { *a = RelabelArguments[R]{MaxCacheSize: 10_000} }

// Validate reports an invalid cache size.
func (a *RelabelArguments[R]) Validate() error {
	if a.MaxCacheSize <= 0 {
		return errors.New("max_cache_size must be greater than 0")
	}
	return nil
}

// ListRules returns the only list of rules, for LintRemovedLabels.
func (a RelabelArguments[R]) ListRules() [][]*args.Rule { return [][]*args.Rule{a.Rules} }

// RelabelExports are the exports of loki.relabel and pyroscope.relabel.
type RelabelExports[R any] struct {
	Receiver R            `alloy:"receiver,attr"`
	Rules    args.RuleSet `alloy:"rules,attr"`
}

// A Relabel is the instance of a component that relabels the data of receivers of type R.
type Relabel[R any] struct {
	export       func(any)
	receiver     R
	updateEngine func(RelabelArguments[R])
}

// NewRelabel returns a Relabel, and exports its receiver and rules. receiver holds an engine that is
// configured with a, and updateEngine applies later arguments to that engine.
func NewRelabel[R any](env component.Env, a RelabelArguments[R], receiver R, updateEngine func(RelabelArguments[R])) *Relabel[R] {
	r := &Relabel[R]{export: env.Export, receiver: receiver, updateEngine: updateEngine}
	r.updateExports(a)
	return r
}

// Run only waits for ctx: the data is forwarded during Append.
func (r *Relabel[R]) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces rules and receivers.
func (r *Relabel[R]) Update(a RelabelArguments[R]) error {
	r.updateEngine(a)
	r.updateExports(a)
	return nil
}

func (r *Relabel[R]) updateExports(a RelabelArguments[R]) {
	r.export(RelabelExports[R]{Receiver: r.receiver, Rules: a.Rules})
}

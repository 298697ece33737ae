package otel

// An Accumulator turns metrics with delta temporality into totals.
type Accumulator interface {
	// SetDelegate sets whether a preceding processor leaves its deltas to the Accumulator.
	SetDelegate(bool)
}

// SetAccumulators sets the function that returns the Accumulators behind g. Its result is nil
// unless all metrics reach only Accumulators, unchanged. It must be called before g is used.
func (g *Gate) SetAccumulators(find func() []Accumulator) { g.findAccumulators = &find }

// FindAccumulators returns the Accumulators of all targets, or nil if a target has none.
func (o *Outlet) FindAccumulators() (all []Accumulator) {
	for _, gate := range o.targets().Metrics {
		if gate.findAccumulators == nil {
			return nil
		}

		found := (*gate.findAccumulators)()
		if len(found) == 0 {
			return nil
		}
		all = append(all, found...)
	}
	return all
}

package report

// ListDeaths returns the deaths of the last hour after which the node has not come back, the oldest
// first.
func (f *Fleet) ListDeaths() []Event { return findMissingNodes(f) }

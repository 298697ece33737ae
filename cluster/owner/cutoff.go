package owner

import "time"

// A CutOff is a period in which at least half of the cluster is silent, so that this node may be
// the one that the network has cut off. It is local knowledge, and does not affect ownership.
type CutOff struct {
	From, Until time.Time

	// IsMinority is set on the smaller side of a split. Of two halves, it is set on one.
	IsMinority bool
}

// Overlaps reports whether c includes an instant between from and until.
func (c CutOff) Overlaps(from, until time.Time) bool {
	return from.Before(c.Until) && !until.Before(c.From)
}

// CutOff returns the latest CutOff, or the zero value.
func (v View) CutOff() CutOff { return v.cutOff }

// WithCutOff returns v with c as its latest CutOff.
func (v View) WithCutOff(c CutOff) View {
	v.cutOff = c
	return v
}

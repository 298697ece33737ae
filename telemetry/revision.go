package telemetry

// A Reviser is a Sink that can report which series a change of its rules affects, so that the
// others need not be resolved again.
type Reviser interface {
	// Revise describes the rule changes since an earlier Epoch. It returns nil if the handle of any
	// series may have changed.
	Revise(since Epoch) *Revision
}

// A Revision determines which series must be resolved again after a rule change. It is safe for
// concurrent use.
type Revision struct {
	// Names lists the labels that the result depends on.
	Names []string

	// Same reports whether a series keeps its handle, or stays dropped. values holds its label
	// values for Names, each followed by EndOfValue; a missing label has an empty value. Same does
	// not retain values.
	Same func(values []byte) bool
}

// EndOfValue is a byte that never occurs in a label.
const EndOfValue = 0xFF

// Revise calls the method of a Reviser. For other sinks it returns nil.
func Revise(s Sink, since Epoch) *Revision {
	if r, ok := s.(Reviser); ok {
		return r.Revise(since)
	}
	return nil
}

package logs

import "context"

// A Deliverer is a Sink that tracks the delivery of the entries it has accepted.
type Deliverer interface {
	// Delivered returns nil once the receivers have accepted or rejected all entries appended
	// before the call. Entries that wait because their tenant is rejected do not count. It returns
	// an error if delivery is impossible or ctx is done.
	Delivered(ctx context.Context) error
}

// Delivered waits until s has delivered all entries appended so far. For a sink that is not a
// Deliverer, accepted entries count as delivered.
func Delivered(ctx context.Context, s Sink) error {
	if d, ok := s.(Deliverer); ok {
		return d.Delivered(ctx)
	}
	return nil
}

// Delivered waits for each sink in turn.
func (f *fanout) Delivered(ctx context.Context) error {
	for _, s := range f.sinks {
		if err := Delivered(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

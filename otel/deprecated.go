package otel

// Door is the former name of Gate.
//
// Deprecated: Use [Gate].
type Door = Gate

// NewDoor is the former name of NewGate.
//
// Deprecated: Use [NewGate].
func NewDoor(name string) *Gate { return NewGate(name) }

// Door is the former name of Gate.
//
// Deprecated: Use [Journal.Gate].
func (j *Journal) Door() *Gate { return j.Gate() }

// Door is the former name of Gate.
//
// Deprecated: Use [Runner.Gate].
func (r *Runner) Door() *Gate { return r.Gate() }

// Door is the former name of Gate.
//
// Deprecated: Use [Store.Gate].
func (s *Store) Door() *Gate { return s.Gate() }

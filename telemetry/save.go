package telemetry

// A Saver is a Sink that can protect a batch that its caller will append later.
type Saver interface {
	// SaveCopy stores a copy of b as soon as an appended batch would be committed. The copy is
	// delivered only by the next process, if this one ends before discard is called. The caller
	// calls discard once, after it has appended b. The epoch of b does not matter.
	SaveCopy(b *Batch) (discard func())
}

// SaveCopy calls the method of a Saver. For other sinks it is a no-op.
func SaveCopy(s Sink, b *Batch) (discard func()) {
	if saver, ok := s.(Saver); ok {
		return saver.SaveCopy(b)
	}
	return func() {}
}

// SaveCopy implements Saver.
func (f *fanout) SaveCopy(b *Batch) (discard func()) {
	discards := make([]func(), len(f.sinks))
	for k, s := range f.sinks {
		discards[k] = SaveCopy(s, f.translateBatch(b, k))
	}
	return func() {
		for _, discard := range discards {
			discard()
		}
	}
}

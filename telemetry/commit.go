package telemetry

// A Committer is a Sink that buffers batches before it commits them, and can commit early on
// request.
type Committer interface {
	// CommitSoon starts the pending commit without the usual delay. It does not block.
	CommitSoon()
}

// CommitSoon signals to s that a group of batches is complete, so that it is committed in the same
// wake-up that produced it. It is a no-op unless s is a Committer.
func CommitSoon(s Sink) {
	if c, ok := s.(Committer); ok {
		c.CommitSoon()
	}
}

package logs

import "errors"

// A Syncer is a Sink that stores entries on disk, or forwards them to such a sink.
type Syncer interface {
	// Sync returns nil once the entries appended before the call survive a power cut, except for
	// those that a stage holds. It waits only for the disk.
	Sync() error
}

// Sync syncs s if it is a Syncer.
func Sync(s Sink) error {
	if syncer, ok := s.(Syncer); ok {
		return syncer.Sync()
	}
	return nil
}

// Sync syncs each sink in turn.
func (f *fanout) Sync() (err error) {
	for _, s := range f.sinks {
		err = errors.Join(err, Sync(s))
	}
	return err
}

// Sync implements Syncer.
func (s branchSink) Sync() error { return Sync(s.next) }

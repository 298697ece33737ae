//go:build !linux

package filematch

import (
	"errors"
	"time"
)

// An eventSource is not available on this system.
type eventSource struct{}

func openSource() (*eventSource, error) { return nil, errors.ErrUnsupported }

func (*eventSource) close()                         {}
func (*eventSource) setDeadline(time.Time)          {}
func (*eventSource) wait() error                    { return errors.ErrUnsupported }
func (*eventSource) readEvents([]byte, func(Event)) {}

// Add returns an error, because this system has no notifications.
func (w *Watcher) Add(string, bool) (WatchedDir, error) { return 0, errors.ErrUnsupported }

// Remove is a no-op.
func (w *Watcher) Remove(WatchedDir) {}

package supervise

import (
	"context"
)

// RunLatest calls run with the value of get, which is the method of a cell.Cell, until ctx is done.
// When the value changes, it cancels the call, waits for it, and makes the next one.
func RunLatest[T any](ctx context.Context, get func() (T, <-chan struct{}), run func(context.Context, T)) {
	for ctx.Err() == nil {
		value, changed := get()
		current, cancel := context.WithCancel(ctx)
		running := NewGroup(ctx)
		running.Go(func() { run(current, value) })

		select {
		case <-changed:
		case <-ctx.Done():
		}
		cancel()
		running.Wait()
	}
}

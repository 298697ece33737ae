package positions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	// syncDelay is the time from a write to its sync. Queues sync as often.
	syncDelay = time.Second

	// syncBackoffFactor is the least ratio of that time to the duration of the previous sync. A sync
	// blocks the source, which a slow disk must not do for more than a tenth of the time.
	syncBackoffFactor = 10
)

// errLinesNotSynced means that positions were not synced, because they would be ahead of a queue.
// That queue reports the cause.
var errLinesNotSynced = errors.New("the lines are not synced")

// A syncedFile is an open file of positions that is synced in the background.
type syncedFile struct {
	// fileMu is held during writes and syncs. Otherwise a position could be written after the sync
	// of the lines, and be synced without its own.
	fileMu    sync.Mutex
	file      vfs.File // nil: closed
	isDirty   bool
	written   chan struct{} // of capacity 1; nil before StartSync
	syncLines func() error  // nil before StartSync
}

// StartSync syncs the positions shortly after each change, until ctx is done or stop is called.
// syncLines must make the lines that the source has forwarded survive a power cut. log may be nil.
func (f *syncedFile) StartSync(ctx context.Context, syncLines func() error, log *slog.Logger) (stop func()) {
	f.fileMu.Lock()
	f.syncLines = syncLines
	f.written = make(chan struct{}, 1)
	f.fileMu.Unlock()

	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { f.runSyncLoop(ctx, log) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (f *syncedFile) runSyncLoop(ctx context.Context, log *slog.Logger) {
	delay := syncDelay
	isFailing := false
	for {
		if !isFailing {
			select {
			case <-f.written:
			case <-ctx.Done():
			}
		}
		if !backoff.Sleep(ctx, delay) {
			return
		}

		blocked, err := f.sync()
		if err != nil && !isFailing {
			log.Warn("cannot sync positions; a power cut may repeat lines", "err", err)
		}
		isFailing = err != nil
		delay = max(syncDelay, syncBackoffFactor*blocked)
	}
}

// sync syncs the lines and the positions, and returns for how long it has blocked writes.
func (f *syncedFile) sync() (blocked time.Duration, err error) {
	// This syncs most lines without blocking. The second call reports an error.
	_ = f.syncLines()

	f.fileMu.Lock()
	defer f.fileMu.Unlock()

	start := time.Now()
	err = f.syncLocked()
	return time.Since(start), err
}

// syncLocked syncs the lines and then the positions. The caller must hold fileMu.
func (f *syncedFile) syncLocked() error {
	if !f.isDirty {
		return nil
	}

	if f.syncLines != nil {
		if err := f.syncLines(); err != nil {
			return fmt.Errorf("%w: %w", errLinesNotSynced, err)
		}
	}
	if err := f.file.Sync(); err != nil {
		return fmt.Errorf("sync positions: %w", err)
	}

	f.isDirty = false
	return nil
}

// writeAt writes to the file, and schedules a sync.
func (f *syncedFile) writeAt(b []byte, offset int64) error {
	f.fileMu.Lock()
	defer f.fileMu.Unlock()

	if f.file == nil {
		return fs.ErrClosed
	}

	if !f.isDirty {
		f.isDirty = true
		syncs.Notify(f.written)
	}

	_, err := f.file.WriteAt(b, offset)
	return err
}

// replaceFile continues with a file that is synced already, or with none.
func (f *syncedFile) replaceFile(file vfs.File) {
	f.fileMu.Lock()
	defer f.fileMu.Unlock()

	if f.file != nil {
		_ = f.file.Close() // it is unlinked
	}
	f.file = file
	f.isDirty = false
}

// Close syncs and closes the file.
func (f *syncedFile) Close() error {
	f.fileMu.Lock()
	defer f.fileMu.Unlock()

	if f.file == nil {
		return nil
	}

	err := f.syncLocked()
	if errors.Is(err, errLinesNotSynced) {
		err = nil // the positions still survive a restart
	}
	err = errors.Join(err, f.file.Close())

	f.file = nil
	f.isDirty = false
	return err
}

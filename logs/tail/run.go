package tail

import (
	"context"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs/filematch"
)

// Run follows files until ctx is done. Then it delivers its last batch, and saves the positions.
func (t *Tailer) Run(ctx context.Context) error {
	t.start()
	defer t.stop()

	stopSync := t.store.log.StartSync(ctx, t.forwarder.Sync, t.cfg.Log)
	defer stopSync()

	work, cancel := listener.WithGrace(ctx, t.cfg.Drain)
	defer cancel()

	poller := supervise.NewGroup(ctx)
	defer poller.Wait()
	poller.Go(func() {
		for ctx.Err() == nil {
			next := t.poll(t.now())
			if backoff.Sleep(ctx, minPollInterval) {
				t.watcher.Wait(next, t.targets.handleEvent)
			}
		}
	})

	for ctx.Err() == nil {
		more, _ := t.forwardBatch(work, ctx.Done()) // an error means that ctx is done
		if !more {
			select {
			case <-ctx.Done():
			case <-t.logs.work:
			}
		}
	}

	// The poller may be waiting for a notification.
	t.watcher.Wake()
	return nil
}

// start opens the positions and the notifications.
func (t *Tailer) start() {
	t.filesMu.Lock()
	defer t.filesMu.Unlock()

	now := t.now()
	if err := t.store.open(t.cfg.FS, filepath.ToSlash(t.cfg.Dir), now); err != nil {
		t.cfg.Log.Warn("cannot read or write the positions of files; lines may be sent twice", "err", err)
	}

	watcher, err := filematch.NewWatcher()
	if err != nil {
		t.cfg.Log.Info("the system has no notifications of changed files; polling them instead", "err", err)
	}
	t.setWatcher(watcher)

	t.policy.markStarted(now)
	t.cfg.PositionGroup.join(t.member)
}

// stop saves the positions and closes all files.
func (t *Tailer) stop() {
	t.cfg.PositionGroup.leave(t.member)

	t.filesMu.Lock()
	defer t.filesMu.Unlock()

	t.reader.releaseHeldFiles()
	if err := t.store.close(); err != nil {
		t.cfg.Log.Error("cannot save the positions of files; lines may be sent twice after the next start", "err", err)
	}

	t.files.closeAll()
	t.store.closeOrigins()

	watcher := t.watcher
	t.setWatcher(nil)
	watcher.Close()
}

// setWatcher passes the watcher to the parts that use it. The caller must hold filesMu.
func (t *Tailer) setWatcher(w *filematch.Watcher) {
	t.watcher = w
	t.checker.watcher = w
	t.reader.watcher = w
	t.inbox.setWatcher(w)
}

// poll applies updates, checks the files and maintains the store. It returns the time of the next poll.
func (t *Tailer) poll(now time.Time) time.Time {
	t.filesMu.Lock()
	defer t.filesMu.Unlock()

	t.applyUpdates(now)
	next := t.checker.checkFiles(now, t.yieldToReader)
	if t.reader.releaseHeldFiles() {
		next = now
	}
	if t.policy.isWaiting() {
		next = now.Add(time.Second) // no notification says that the positions have become readable
	}

	if now.Sub(t.pruned) > time.Minute {
		t.policy.markObserved(t.pruned)
		t.pruned = now
		t.store.restoreFile()
		t.store.prune(now, func(p *position) bool {
			return t.files.findReader(p) != nil || resolvesTo(p.path, p.id)
		})
	}

	t.logs.publishLogs()
	t.logs.wakeReader()
	return now.Add(max(next.Sub(now), t.settings.MinPoll))
}

func (t *Tailer) yieldToReader() {
	t.logs.wakeReader()
	t.filesMu.Unlock()
	runtime.Gosched()
	t.filesMu.Lock()
}

// applyUpdates applies the latest settings and targets.
func (t *Tailer) applyUpdates(now time.Time) {
	u := t.inbox.takeUpdate()
	if !u.isNew && !t.policy.isWaiting() {
		return
	}

	if *t.settings != u.settings || !t.opener.isConfigured() || t.policy.isWaiting() {
		*t.settings = u.settings
		t.opener.setEncoding(u.settings.Encoding)
		t.files.detectCharsets(t.opener.chars)
		t.policy.importPositions(t.cfg.Dir)
	}

	if !t.policy.isWaiting() && !slices.EqualFunc(t.targets.input, u.targets, labels.Equal) {
		t.targets.input = u.targets
		t.checker.replaceTargets(mergeTargets(u.targets), now)
	}
}

// forwardBatch reads one batch and forwards it. It returns true if there may be more. After an
// error the next call forwards the same batch.
func (t *Tailer) forwardBatch(ctx context.Context, stop <-chan struct{}) (more bool, err error) {
	t.filesMu.Lock()
	entries, isEmpty := t.reader.prepareBatch()
	more = len(t.logs.queue) > 0
	t.filesMu.Unlock()
	if isEmpty {
		return more, nil
	}

	// The lock is released, so that new files are opened while the sink blocks.
	if err := t.forwarder.ForwardUntil(ctx, stop, entries); err != nil {
		return false, err
	}

	t.filesMu.Lock()
	defer t.filesMu.Unlock()
	t.reader.commitBatch(t.now())
	return true, nil
}

package writer

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/queue"
)

// adoptBatchBytes is the amount of data that is synced at once, and that a crash can duplicate.
const adoptBatchBytes = 4 << 20

// adoptBacklog moves the records that were collected while the endpoint had no usable URL to the
// end of the main queue. It runs before any other append, so the order is preserved.
func (e *Endpoint) adoptBacklog(ctx context.Context) {
	if e.placeholder == "" || e.placeholder == e.key {
		return
	}
	dir := deliver.Place{Name: e.placeholder}.Dir(e.cfg.Dir)
	if names, _ := e.cfg.FS.List(dir); len(names) == 0 {
		return
	}
	config := queue.Config{FS: e.cfg.FS, Dir: dir, MaxBytes: e.settings.Load().Place.MaxBytes, Log: e.log}
	source, err := queue.Open(config)
	for ; err != nil; source, err = queue.Open(config) { // the predecessor is still stopping
		if !sleep(ctx, pollInterval) {
			return
		}
	}
	items := source.Stats().Items
	if err = errors.Join(e.moveRecords(ctx, source), source.Close()); err == nil {
		e.log.Info("delivering the "+e.cfg.Items+" that have waited for a usable url", e.cfg.Items, items)
		err = e.removeQueueFiles(dir)
	}
	if err != nil && ctx.Err() == nil {
		e.log.Error("cannot move the "+e.cfg.Items+" that have waited for a usable url; the next start retries", "dir", dir, "err", err)
	}
}

// moveRecords appends all records of source to the main queue.
func (e *Endpoint) moveRecords(ctx context.Context, source *queue.Log) error {
	for ctx.Err() == nil {
		var batch []queue.Record
		var seqs []uint64
		for bytes := 0; bytes < adoptBatchBytes; {
			entry, ok := source.TryNext()
			if !ok {
				break
			}
			e.observeTenant(entry.Record)
			batch, seqs, bytes = append(batch, entry.Record), append(seqs, entry.Seq), bytes+len(entry.Payload)
		}
		if len(batch) == 0 {
			return nil
		}
		if err := e.main.appendRecords(batch, true); err != nil {
			return err
		}
		if err := e.main.Sync(); err != nil {
			return err
		}
		source.Ack(seqs...)
	}
	return ctx.Err()
}

// removeQueueFiles deletes the directory of a closed and empty queue, except for damaged files.
func (e *Endpoint) removeQueueFiles(dir string) error {
	names, _ := e.cfg.FS.List(dir)
	for _, name := range names { // the segments sort before the cursor
		if strings.HasSuffix(name, ".damaged") {
			continue
		}
		if err := e.cfg.FS.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}
	_ = e.cfg.FS.Remove(dir) // it fails if damaged files remain
	return nil
}

package writer

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// adoptBatchBytes is the amount of data that is synced at once, and that a crash can duplicate.
const adoptBatchBytes = 4 << 20

// adoptBacklog moves the records that were collected under another key, as while the endpoint had no usable
// URL, to the end of the main queue. It runs before any other append, so the order is preserved.
func (qs *queueSet) adoptBacklog(ctx context.Context, key string) {
	if key == "" || key == qs.key {
		return
	}

	dir := deliver.Place{Name: key}.Dir(qs.root)
	if names, _ := qs.cfg.FS.List(dir); len(names) == 0 {
		return
	}

	config := queue.Config{FS: qs.cfg.FS, Dir: dir, MaxBytes: qs.settings.Load().Place.MaxBytes, Log: qs.log}
	source, err := queue.Open(config)
	for err != nil { // the predecessor is still stopping
		if !backoff.Sleep(ctx, pollInterval) {
			return
		}
		source, err = queue.Open(config)
	}

	items := source.Stats().Items
	err = qs.moveRecords(ctx, source)
	if source.Stats().DamagedRecords > 0 {
		qs.reportDamage(dir, "corrupt records were skipped; check the disk")
	}

	err = errors.Join(err, source.Close())
	if err == nil {
		qs.log.Info("delivering the "+qs.cfg.Items+" that have waited for a usable url", qs.cfg.Items, items)
		err = removeQueueFiles(qs.cfg.FS, dir)
	}
	if err != nil && ctx.Err() == nil {
		qs.log.Error("cannot move the "+qs.cfg.Items+" that have waited for a usable url; the next start retries",
			"dir", dir, "err", err)
	}
}

// moveRecords appends all records of source to the main queue.
func (qs *queueSet) moveRecords(ctx context.Context, source *queue.Queue) error {
	for ctx.Err() == nil {
		var batch []queue.Record
		var seqs []uint64
		for bytes := 0; bytes < adoptBatchBytes; {
			entry, ok := source.TryNext()
			if !ok {
				break
			}

			qs.readTenant(entry.Record)
			batch = append(batch, entry.Record)
			seqs = append(seqs, entry.Seq)
			bytes += len(entry.Payload)
		}
		if len(batch) == 0 {
			return nil
		}

		if err := qs.main.appendRecords(batch, true); err != nil {
			return err
		}

		// The copy must be on disk before the original is acknowledged. A crash in between then repeats the
		// batch instead of losing it.
		if err := qs.main.Sync(); err != nil {
			return err
		}
		source.Ack(seqs...)
	}
	return ctx.Err()
}

// removeQueueFiles deletes the directory of a closed and empty queue, except for damaged files.
func removeQueueFiles(disk vfs.FS, dir string) error {
	names, _ := disk.List(dir)
	for _, name := range names { // the segments sort before the cursor
		if strings.HasSuffix(name, ".damaged") {
			continue
		}
		if err := disk.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}

	_ = disk.Remove(dir) // it fails if damaged files remain
	return nil
}

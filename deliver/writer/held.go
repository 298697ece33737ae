package writer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// The held file has copies of records that the signal will append later, because older data of
// another node must be ahead of them. It exists for a few seconds after a change of ownership:
//
//	KEY.held = | transferVersion | records, as in a batch of transfer.go |
//
// The next process appends them with the time of the last write. That is before the crash, so
// they are delivered before the records of the nodes that have inherited their sources.
const heldSuffix = ".held"

// SaveHeld replaces the held file, or removes it if recs is empty. It overwrites their Written.
// The file survives a kill, but not a power cut. Calls must not be concurrent.
func (e *Endpoint) SaveHeld(recs []queue.Record) (err error) {
	for _, qs := range e.sets {
		own := slices.DeleteFunc(slices.Clone(recs), func(rec queue.Record) bool { return e.chooseSet(rec) != qs })
		err = errors.Join(err, qs.saveHeld(own))
	}
	return err
}

func (qs *queueSet) saveHeld(recs []queue.Record) error {
	name := qs.main.dir + heldSuffix
	if len(recs) == 0 {
		return removeFile(qs.cfg.FS, name)
	}

	// The next process reads the file only if it finds the queue.
	qs.require()
	if err := qs.main.waitReady(context.Background()); err != nil {
		return err
	}

	now := time.Now().UnixMilli()
	for i := range recs {
		recs[i].Written = now
	}

	data := append([]byte{transferVersion}, encodeRecords(recs)...)
	if err := atomicfile.WriteUnsynced(qs.cfg.FS, name, data); err != nil {
		// The old content may be in the queue by now.
		return errors.Join(err, removeFile(qs.cfg.FS, name))
	}
	return nil
}

// recoverHeld moves the held records of an earlier process to the main queue q.
func (qs *queueSet) recoverHeld(q *queue.Queue) {
	name := qs.main.dir + heldSuffix
	recs, err := readHeld(qs.cfg.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	if len(recs) > 0 {
		// A write time before a barrier of the same queue could make two nodes wait for each other.
		// The latest times are at the end of the queue, so reading its last MiB is enough.
		written := recs[0].Written
		q.Last(1<<20, func(rec queue.Record) { written = max(written, rec.Written) })
		for i := range recs {
			recs[i].Written = written
		}
		recs[0].Barrier = written

		err = qs.main.appendRecords(recs, false)
	}

	if err == nil {
		err = removeFile(qs.cfg.FS, name)
	} else {
		qs.reportDamage(name, err.Error())
		err = errors.Join(err, qs.cfg.FS.Rename(name, name+".damaged"))
	}
	if err != nil {
		qs.log.Error("cannot recover the "+qs.cfg.Items+" that the last process held", "file", name, "err", err)
	}
}

// reportDamage reports a loss outside the running queues, which report their own.
func (qs *queueSet) reportDamage(path, detail string) {
	qs.ledger.Load().Conditions().Record(condition.Condition{Code: condition.StorageDamaged, Endpoint: path, Detail: detail})
}

func readHeld(disk vfs.FS, name string) ([]queue.Record, error) {
	data, err := atomicfile.Read(disk, name)
	if err != nil || len(data) == 0 { // a power cut may leave an empty file
		return nil, err
	}

	data, known := bytes.CutPrefix(data, []byte{transferVersion})
	if !known {
		return nil, fmt.Errorf("decode held records: version %d is unknown", data[0])
	}
	return decodeRecords(data)
}

// removeFile removes a file if it exists.
func removeFile(disk vfs.FS, name string) error {
	if err := disk.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

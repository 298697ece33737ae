package queue

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/divvy-collector/divvy/base/vfs"
)

// cursorProgress tracks how far the cursor file is behind the watermark. It is part of the index.
type cursorProgress struct {
	written uint64 // the watermark in the cursor file
	live    bool   // acks write the cursor; after an error only maintenance does
	blocked bool   // a damaged file is not yet quarantined, so acks must not move the cursor past it
}

// needsAdvance reports whether an ack should write watermark to the cursor file.
func (p cursorProgress) needsAdvance(watermark uint64) bool {
	return p.live && !p.blocked && watermark != p.written
}

// A cursorFile stores the watermark of an index. Acks write it, and Run syncs it each second:
//
//	ack  write slot A, generation 5
//	ack  write slot A, generation 7
//	Run  sync
//	ack  write slot B, generation 8
//	ack  write slot B, generation 10
//
// Between two syncs all writes go to one slot. The other keeps its synced content, so a power cut
// can damage at most one slot.
//
// Only advanceWatermark may be called concurrently with other methods.
type cursorFile struct {
	dir   *directory
	index *index

	mu      sync.Mutex // held during writes, and to call the methods whose names end in Locked
	file    vfs.File   // nil: not open
	cur     cursor     // the latest cursor written
	synced  bool       // cur is synced, so the next write goes to the other slot
	damaged bool       // the file must be quarantined before it is written
}

func newCursorFile(dir *directory, x *index, found *recovery) *cursorFile {
	return &cursorFile{dir: dir, index: x, cur: found.cursor, damaged: found.cursorDamaged, synced: true}
}

// advanceWatermark writes the watermark if it has moved, without syncing. It does not wait for mu,
// because the holder checks the watermark again after unlocking.
func (f *cursorFile) advanceWatermark() {
	for f.needsAdvance() && f.mu.TryLock() {
		var err error
		if p, watermark := f.index.cursorState(); p.needsAdvance(watermark) {
			err = f.writeWatermarkLocked(watermark)
		}
		f.mu.Unlock()

		if err != nil {
			f.dir.reportResult(opCursor, err)
		}
	}
}

func (f *cursorFile) needsAdvance() bool {
	p, watermark := f.index.cursorState()
	return p.needsAdvance(watermark)
}

// persistWatermark makes the watermark survive a power cut. The directory must be locked.
func (f *cursorFile) persistWatermark() {
	err := f.writeIfDue()
	if err == nil {
		err = f.syncSlot()
	}

	f.index.setCursorLive(err == nil)
	f.dir.reportResult(opCursor, err)
	f.advanceWatermark() // for acks that found mu locked
}

// writeIfDue writes the watermark if it has moved or the last attempt failed.
func (f *cursorFile) writeIfDue() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.file == nil {
		if err := f.openLocked(); err != nil {
			return fmt.Errorf("open cursor: %w", err)
		}
	}

	p, watermark := f.index.cursorState()
	if p.live && watermark == p.written {
		return nil
	}
	return f.writeWatermarkLocked(watermark)
}

// openLocked opens the file for writing, after quarantining a damaged one. It writes one slot and
// the caller writes the other, so that both are allocated before the disk can fill up.
func (f *cursorFile) openLocked() error {
	name := f.dir.filePath("cursor")
	if f.damaged {
		err := f.dir.fs.Rename(name, f.dir.filePath("cursor.damaged"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an attempt that timed out may have succeeded
			return err
		}
		f.damaged = false
	}

	file, err := f.dir.fs.Create(name, false)
	if err != nil {
		return err
	}
	f.file = file

	watermark := f.index.setCursorLive(false) // makes the second slot due
	if err := f.writeSlotLocked(watermark); err != nil {
		return err
	}
	if err := f.dir.syncFile(file); err != nil {
		return err
	}
	f.synced = true
	return nil
}

// writeWatermarkLocked writes a slot and records the result in the index. After an error acks stop
// writing, so that a failing disk is retried only once per maintenance round.
func (f *cursorFile) writeWatermarkLocked(watermark uint64) error {
	if err := f.writeSlotLocked(watermark); err != nil {
		f.index.setCursorLive(false)
		return err
	}
	f.index.setCursorWritten(watermark)
	return nil
}

// writeSlotLocked writes watermark to the slot that does not hold the last synced cursor.
func (f *cursorFile) writeSlotLocked(watermark uint64) error {
	c := cursor{generation: f.cur.generation + 1, watermark: watermark}
	if !f.synced {
		c.generation++ // the same slot again
	}

	if _, err := f.file.WriteAt(c.encode(), c.offset()); err != nil {
		return fmt.Errorf("write cursor: %w", err)
	}

	f.cur = c
	f.synced = false
	return nil
}

// syncSlot syncs the slot that was written last. If an ack writes during the sync, the slot does
// not count as synced, and the next write goes to it again.
func (f *cursorFile) syncSlot() error {
	f.mu.Lock()
	file := f.file
	c := f.cur
	synced := f.synced
	f.mu.Unlock()
	if synced {
		return nil
	}

	if err := f.dir.syncFile(file); err != nil {
		return fmt.Errorf("sync cursor: %w", err)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced = f.cur == c
	return nil
}

// isDeleted reports whether the open file was deleted.
func (f *cursorFile) isDeleted() bool { return f.file != nil && f.dir.isUnlinked(f.file, "cursor") }

// close closes the file. Acks do not write until persistWatermark reopens it.
func (f *cursorFile) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.index.setCursorLive(false)
	file := f.file
	if file == nil {
		return nil
	}

	f.file = nil
	return file.Close()
}

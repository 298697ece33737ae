package queue

import (
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/vfs"
)

// cursorFile is the file with the cursor. Acks write the watermark to it, and
// the keeper syncs it each second:
//
//	ack    write slot A, generation 5
//	ack    write slot A, generation 7
//	keeper sync
//	ack    write slot B, generation 8
//	ack    write slot B, generation 10
//
// Between two syncs all writes go to one slot. The other one is as it was
// synced, so a power cut can harm one slot at most.
type cursorFile struct {
	turn   sync.Mutex   // held while the disk works; taken after Log.writing and before Log.mu
	file   vfs.File     // nil: not open
	memory *vfs.Mapping // of both slots, for writes without a system call; nil: not mapped
	cur    cursor       // as written last
	synced bool         // cur is synced: the next write goes to the other slot
	bad    bool         // the file is damaged, and to be kept
}

// write writes low to a slot. The caller has the turn.
func (f *cursorFile) write(low uint64) error {
	c := cursor{generation: f.cur.generation + 1, watermark: low}
	if !f.synced {
		c.generation++ // the same slot again
	}
	if err := f.store(c); err != nil {
		return fmt.Errorf("write cursor: %w", err)
	}
	f.cur, f.synced = c, false
	return nil
}

// store writes a slot, into memory if the file is mapped.
func (f *cursorFile) store(c cursor) error {
	if f.memory == nil {
		_, err := f.file.WriteAt(c.encode(), c.offset())
		return err
	}
	err := f.memory.Store(c.encode(), c.offset())
	if err != nil {
		f.unmap()
	}
	return err
}

// remap maps the file once both slots are there. Where that fails, writes go on as
// system calls, which cost more: each wakes up a thread of Go's runtime.
func (f *cursorFile) remap() {
	m, can := f.file.(vfs.Mapper)
	if !can || f.memory != nil {
		return
	}
	if size, err := f.file.Size(); err == nil && size >= slotStride+slotBytes {
		f.memory, _ = m.Map(slotStride + slotBytes)
	}
}

func (f *cursorFile) unmap() {
	if f.memory != nil {
		_ = f.memory.Close() // the file has what was stored
		f.memory = nil
	}
}

// A follower says how far the cursor file is behind the watermark. Log.mu
// guards it.
type follower struct {
	written uint64 // the watermark in the cursor file
	live    bool   // acks write the cursor; after an error only the keeper does
	held    bool   // a damaged file has not got its name yet: acks must not move the cursor over it
}

// behindLocked reports whether an ack is to write the cursor.
func (l *Log) behindLocked() bool {
	return l.follow.live && !l.follow.held && l.watermarkLocked() != l.follow.written
}

// advance writes the watermark to the cursor file if it has moved. It does not
// sync, and it does not wait for a turn: whoever has it looks again afterwards.
func (l *Log) advance() {
	for l.behind() && l.cursor.turn.TryLock() {
		err := l.tryAdvance()
		l.cursor.turn.Unlock()
		if err != nil {
			l.report(opCursor, err)
		}
	}
}

func (l *Log) behind() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.behindLocked()
}

// tryAdvance is one write of advance. The caller has the turn.
func (l *Log) tryAdvance() error {
	l.mu.Lock()
	low, behind := l.watermarkLocked(), l.behindLocked()
	l.mu.Unlock()
	if !behind {
		return nil
	}
	err := l.cursor.write(low)
	l.wroteCursor(low, err)
	return err
}

// wroteCursor notes how writing low has gone. After an error acks leave the
// cursor to the keeper, so that a disk that refuses is asked once a second.
func (l *Log) wroteCursor(low uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.follow.live = false
		return
	}
	l.follow.written = low
}

// persist makes the watermark survive a power cut. The directory is claimed.
// Open, Run and Close call it in turns.
func (l *Log) persist() {
	err := l.writeCursor()
	if err == nil {
		err = l.syncCursor()
	}
	l.mu.Lock()
	l.follow.live = err == nil
	l.mu.Unlock()
	l.report(opCursor, err)
	l.advance() // for acks that found the turn taken
}

// writeCursor writes the watermark if it has moved or the last attempt failed.
func (l *Log) writeCursor() error {
	l.cursor.turn.Lock()
	defer l.cursor.turn.Unlock()
	if l.cursor.file == nil {
		if err := l.openCursor(); err != nil {
			return fmt.Errorf("open cursor: %w", err)
		}
	}
	l.mu.Lock()
	low, due := l.watermarkLocked(), !l.follow.live || l.watermarkLocked() != l.follow.written
	l.mu.Unlock()
	if !due {
		return nil
	}
	err := l.cursor.write(low)
	l.wroteCursor(low, err)
	return err
}

// openCursor opens the cursor for writing. A damaged one is kept. One slot is
// written here and the other by the caller: a disk that is full later has no
// more to give. The caller has the turn.
func (l *Log) openCursor() error {
	c, name := &l.cursor, l.path("cursor")
	if c.bad {
		if err := l.cfg.FS.Rename(name, l.path("cursor.damaged")); err != nil {
			return err
		}
		c.bad = false
	}
	f, err := l.cfg.FS.Create(name, false)
	if err != nil {
		return err
	}
	c.file = f
	l.mu.Lock()
	low := l.watermarkLocked()
	l.follow.live = false // the second slot is due
	l.mu.Unlock()
	if err := c.write(low); err != nil {
		return err
	}
	if l.cfg.SyncEvery >= 0 {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	c.synced = true
	return nil
}

// closeCursor gives the file up. Acks write no more until persist opens it
// anew.
func (l *Log) closeCursor() error {
	l.cursor.turn.Lock()
	defer l.cursor.turn.Unlock()
	l.mu.Lock()
	l.follow.live = false
	l.mu.Unlock()
	f := l.cursor.file
	if f == nil {
		return nil
	}
	l.cursor.unmap()
	l.cursor.file = nil
	return f.Close()
}

// syncCursor syncs what was written. Acks go on writing meanwhile: then the
// next write goes to the same slot, for that is not wholly synced.
func (l *Log) syncCursor() error {
	l.cursor.turn.Lock()
	f, c, synced := l.cursor.file, l.cursor.cur, l.cursor.synced
	l.cursor.turn.Unlock()
	if synced {
		return nil
	}
	if l.cfg.SyncEvery >= 0 {
		if err := f.Sync(); err != nil {
			return fmt.Errorf("sync cursor: %w", err)
		}
	}
	l.cursor.turn.Lock()
	defer l.cursor.turn.Unlock()
	l.cursor.synced = l.cursor.cur == c
	l.cursor.remap()
	return nil
}

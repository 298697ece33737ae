package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/vfs"
)

// Run keeps the log until ctx is done: every SyncEvery it syncs what was
// appended, writes what waits for a disk that refused, persists the cursor and
// deletes segments of which everything was acked.
func (l *Log) Run(ctx context.Context) {
	every := l.cfg.SyncEvery
	if every < 0 {
		every = time.Second
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if round%deletionCheckRounds == 0 {
			l.repairAndMaintain()
		} else {
			l.runMaintenance()
		}
	}
}

// deletionCheckRounds is how many rounds of housekeeping there are to a look for deleted
// files, which costs as much as the rest of a round.
const deletionCheckRounds = 4

// Sync returns nil once all records that were appended before survive a power cut. It never
// does after a sync has failed, because the kernel may have discarded the data.
func (l *Log) Sync() error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	c, err := l.heal()
	err = errors.Join(err, l.sync(c))
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil:
		return err
	case l.waitingBytes > 0:
		return ErrDisk
	}
	return l.syncErr
}

// repairAndMaintain replaces deleted files, and does the rest of the housekeeping.
func (l *Log) repairAndMaintain() {
	l.writing.Lock()
	l.replaceDeleted()
	l.writing.Unlock()
	l.runMaintenance()
}

// runMaintenance is one round of housekeeping. The order matters: the cursor moves over
// damage only after the file's name says that it is to be kept. The cursor goes
// before the deletions, but they do not depend on it: a full disk that cannot
// take it needs them, and a cursor that points at what is gone does no harm.
func (l *Log) runMaintenance() {
	l.shed()
	l.syncing.Lock()
	c, err := l.heal()
	_ = l.sync(c) // it is reported
	l.syncing.Unlock()
	if err != nil {
		return // is reported; without the directory there is nothing to do
	}
	l.persist()
	l.trim()
}

// chores is what is to be synced.
type chores struct {
	rolled []finishedFile // to be closed, too
	active vfs.File       // being written; nil: as it was
	names  bool           // those in the directory have changed
}

// heal writes what waits for the disk, marks damaged files, and returns what is to be
// synced. The error is that of claim.
func (l *Log) heal() (chores, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.claim(); err != nil {
		return chores{}, err
	}
	for g := l.firstWaiting(); g != nil; g = l.firstWaiting() {
		err := l.tryWrite(g)
		l.drop(g)
		if err != nil {
			break
		}
	}
	l.probe()
	l.markAllDamaged()
	c := chores{rolled: l.w.rolled, names: l.w.renamed}
	if l.w.unsynced {
		c.active = l.w.file
	}
	l.w.rolled, l.w.unsynced, l.w.renamed = nil, false, false
	return c, nil
}

// firstWaiting returns the oldest group that waits for the disk, held, or nil.
func (l *Log) firstWaiting() *recordGroup {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, g := range l.tail {
		if g.seg == nil {
			g.refs++
			return g
		}
	}
	return nil
}

// segments returns the segments for which keep is true.
func (l *Log) segments(keep func(*segment) bool) (list []*segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segs {
		if keep(s) {
			list = append(list, s)
		}
	}
	return list
}

// sync makes files and names survive a power cut. It does not take the turn to
// write, since a disk may take seconds over it.
func (l *Log) sync(c chores) error {
	var errs []error
	never := l.cfg.SyncEvery < 0
	for _, f := range c.rolled {
		if !never {
			errs = append(errs, f.Sync())
		}
		errs = append(errs, f.Close())
	}
	if c.active != nil && !never {
		if err := c.active.Sync(); err != nil {
			errs = append(errs, err)
			l.distrust(c.active)
		}
	}
	if c.names && !never {
		errs = append(errs, l.cfg.FS.SyncDir(l.cfg.Dir))
	}
	err := errors.Join(errs...)
	l.report(opSync, err)
	if err != nil {
		l.syncErr = err
	}
	return err
}

// distrust ends the segment in f, of which a sync failed: the kernel may have
// thrown away what it could not write, and would say nothing the next time.
func (l *Log) distrust(f vfs.File) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.w.file == f {
		l.endSegment()
	}
}

// trim deletes the segments in front of which everything was acked.
func (l *Log) trim() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.tidy()
	for s := l.forgetAcked(); s != nil; s = l.forgetAcked() {
		l.discard(s)
	}
	l.enforceBudget()
}

// forgetAcked takes the oldest segment from the log if all before its end was
// acked. Records that the reader never found there are lost.
func (l *Log) forgetAcked() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segs) == 0 || l.segs[0] == l.w.seg || l.segs[0].last >= l.watermarkLocked() {
		return nil
	}
	s := l.segs[0]
	l.segs = l.segs[1:]
	if s.unacked.records > 0 {
		s.damaged = true
		l.lost.DamagedRecords += l.undeliveredLocked(s).records
	}
	return s
}

// Close makes a last round of housekeeping and gives the directory up. Next and
// Run must have returned. The error tells what is lost because the disk did not
// take it.
func (l *Log) Close() error {
	l.repairAndMaintain()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.w.closed = true
	if l.cfg.Budget != nil {
		l.cfg.Budget.removeQueue(l)
	}
	err := errors.Join(l.lostAtClose(), l.closeFiles())
	if err != nil {
		return fmt.Errorf("close queue in %s: %w", l.cfg.Dir, err)
	}
	return nil
}

var errFileDeleted = errors.New("their file was deleted")

// lostAtClose tells what the next Open will not find: what still waits for the
// disk, and what is left of deleted files.
func (l *Log) lostAtClose() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	lost := l.backlog
	for _, s := range l.segs {
		if !s.deleted {
			lost.subtractTotals(s.unacked)
		}
	}
	if lost.records == 0 {
		return nil
	}
	return fmt.Errorf("%d records with %d items are lost: %w", lost.records, lost.items, cmp.Or(l.faults.firstError(), errFileDeleted))
}

// closeFiles closes what is open.
func (l *Log) closeFiles() error {
	var errs []error
	for _, f := range l.w.rolled { // since the last round, by a sync that failed
		errs = append(errs, f.Close())
	}
	l.w.rolled = nil
	if l.w.file != nil {
		errs = append(errs, l.w.file.Close())
	}
	errs = append(errs, l.closeCursor())
	if l.r.seg != nil {
		l.closeReader()
	}
	for _, s := range l.segments(func(s *segment) bool { return s.deleted }) {
		errs = append(errs, l.closeKept(s))
	}
	if l.w.lock != nil {
		errs = append(errs, l.w.lock.Close())
	}
	return errors.Join(errs...)
}

package cleanup

import (
	"errors"
	"fmt"
	"os"
	"path"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
)

// A content describes the files of a leftover.
type content struct {
	items, bytes int64 // undelivered
	oldest       time.Time
	dataPaths    []string // the paths of the leftover that have items

	isOpen     bool     // a queue is locked
	mustStay   bool     // it has or may have records, which also need the markers and the main queue
	disposable []string // in the order of deletion
}

func (c *content) isDisposable() bool { return !c.mustStay && len(c.disposable) > 0 }

// addRecords counts undelivered data. oldest is in Unix ms, or 0 if it is not known.
func (c *content) addRecords(items, bytes, oldest int64) {
	c.mustStay = true
	c.items += items
	c.bytes += bytes

	at := time.UnixMilli(oldest)
	if oldest > 0 && (c.oldest.IsZero() || at.Before(c.oldest)) {
		c.oldest = at
	}
}

// An inspector reads leftovers. It reuses the results for unchanged queues, which may have gigabytes.
type inspector struct {
	root              string
	previous, current map[string]inspectedQueue
}

type inspectedQueue struct {
	version string // the names, sizes and times of its files
	stats   queue.Stats
}

func newInspector(root string, previous map[string]inspectedQueue) *inspector {
	return &inspector{root: root, previous: previous, current: map[string]inspectedQueue{}}
}

func (in *inspector) inspect(l leftover) (c content) {
	for _, name := range l.paths {
		before := c.items
		in.addPath(&c, l, path.Join(in.root, name))
		if c.items > before {
			c.dataPaths = append(c.dataPaths, name)
		}
	}
	return c
}

// addPath adds a file or a directory to c, and reports whether all of it is disposable.
func (in *inspector) addPath(c *content, l leftover, name string) (isDisposable bool) {
	switch info, err := os.Lstat(name); {
	case err != nil:
		c.mustStay = true
	case info.IsDir():
		isDisposable = in.addDirectory(c, l, name)
	case l.isDerived(info):
		isDisposable = true
	case info.Mode().IsRegular():
		var held []queue.Record
		held, isDisposable = writer.InspectFile(name)
		for _, rec := range held {
			c.addRecords(int64(rec.Items), int64(len(rec.Payload)), rec.MinTime)
		}
	default:
		c.mustStay = true // a link may lead to a queue
	}

	if isDisposable {
		c.disposable = append(c.disposable, name)
	}
	return isDisposable
}

// addDirectory is like addPath for the entries of a directory.
func (in *inspector) addDirectory(c *content, l leftover, dir string) (isDisposable bool) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		c.mustStay = true
		return false
	}

	var files []string
	for _, entry := range entries {
		if !entry.IsDir() {
			files = append(files, entry.Name())
		}
	}

	isQueue := l.mayHaveQueues() && queue.IsQueue(files)
	if isQueue {
		in.addQueue(c, dir, files)
	}

	isDisposable = true
	for _, entry := range entries {
		if isQueue && !entry.IsDir() {
			continue
		}
		if !in.addPath(c, l, path.Join(dir, entry.Name())) {
			isDisposable = false
		}
	}
	return isDisposable
}

func (in *inspector) addQueue(c *content, dir string, files []string) {
	switch stats, err := in.readQueue(dir, files); {
	case errors.Is(err, queue.ErrLocked):
		c.isOpen = true
		c.mustStay = true
	case stats.Records > 0:
		c.addRecords(stats.Items, stats.Bytes, stats.OldestTime)
	case err != nil, stats.SetAside > 0, stats.DamagedRecords > 0:
		c.mustStay = true
	default:
		// The segments sort before the cursor, so a crash during the deletion repeats no record.
		for _, name := range files {
			c.disposable = append(c.disposable, path.Join(dir, name))
		}
	}
}

func (in *inspector) readQueue(dir string, files []string) (queue.Stats, error) {
	var version []byte
	for _, name := range files {
		if info, err := os.Lstat(path.Join(dir, name)); err == nil {
			version = fmt.Appendln(version, name, info.Size(), info.ModTime().UnixNano())
		}
	}

	q, isKnown := in.previous[dir]
	if !isKnown || q.version != string(version) {
		stats, err := queue.Inspect(vfs.OS(), dir)
		if err != nil {
			return queue.Stats{}, err
		}
		q = inspectedQueue{string(version), stats}
	}

	in.current[dir] = q
	return q.stats, nil
}

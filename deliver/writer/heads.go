package writer

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
)

// The heads file, in the directory of a queue, has the backlogs of the peers. With it, the first
// node that returns after all have stopped waits for the others. It exists only while a peer is
// behind.
const (
	headsFile = "peers.v1"

	// Heads change with each message during a catch-up, which is too often to write the file.
	saveHeadsInterval = 5 * time.Second
)

// savedHeads is the state of the heads file. It belongs to the coordinator's goroutine.
type savedHeads struct {
	exists  bool
	savedAt time.Time
}

// restoreState passes the state of an earlier process to the tracker, before the queue is opened.
func (c *coordinator) restoreState() {
	disk := c.set.cfg.FS
	names, _ := disk.List(c.queue.dir)
	data, err := atomicfile.Read(disk, path.Join(c.queue.dir, headsFile))

	c.mu.Lock()
	defer c.mu.Unlock()

	// Peers report a backlog as lost if its node returns with a new queue. Side queues are also created anew
	// in normal operation.
	if len(names) == 0 && c.queue.role == mainRole {
		c.tracker.MarkCreated()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	c.heads.exists = true
	if err == nil {
		err = c.tracker.RestoreHeads(data)
	}
	if err != nil {
		c.set.log.Warn("cannot read the backlogs of the peers; not waiting for nodes that are still down", "err", err)
	}
}

// saveHeads writes or removes the heads file. After an error, the next call tries again.
func (c *coordinator) saveHeads() {
	c.mu.Lock()
	data := c.tracker.SaveHeads()
	c.mu.Unlock()

	disk := c.set.cfg.FS
	name := path.Join(c.queue.dir, headsFile)
	switch {
	case data != nil:
		c.heads = savedHeads{exists: true, savedAt: time.Now()}
		_ = atomicfile.WriteUnsynced(disk, name, data) // the queue reports a failing disk
	case c.heads.exists:
		c.heads.exists = removeFile(disk, name) != nil
	}
}

package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/vfs"
)

// historyPath returns the file that keeps the charts of the overview between two processes.
func (c *Collector) historyPath() string { return filepath.Join(c.cfg.StoragePath, "overview.json") }

// readHistory returns nil if the file is missing or unreadable.
func (c *Collector) readHistory() []byte {
	data, _ := atomicfile.Read(vfs.OS(), c.historyPath())
	return data
}

// removeHistory removes the file, which would lack the items of this process after a crash.
func (c *Collector) removeHistory() {
	_ = os.Remove(c.historyPath()) // a file that remains is soon out of date, and then ignored
}

// checkpointEvery is the resolution of the older part of the charts.
const checkpointEvery = time.Minute

// writeCheckpoints saves the history for the case of a crash, until ctx is done.
func (c *Collector) writeCheckpoints(ctx context.Context) {
	for backoff.Sleep(ctx, checkpointEvery) {
		if err := c.writeHistory(c.reporter.EncodeCheckpoint); err != nil {
			c.log.Debug("checkpoint of the overview not saved", "err", err)
		}
		if err := c.writeRecord(); err != nil {
			c.log.Debug("checkpoint of the events not saved", "err", err)
		}
	}
}

// saveHistory saves the complete history after the components have stopped.
func (c *Collector) saveHistory() {
	if err := c.writeHistory(c.reporter.EncodeHistory); err != nil {
		c.log.Info("history of the overview not saved", "err", err)
	}
	if err := c.writeRecord(); err != nil {
		c.log.Info("history of events not saved", "err", err)
	}
}

// writeHistory writes the file, unless the storage path is not writable.
func (c *Collector) writeHistory(encode func() ([]byte, error)) error {
	if c.lock.file == nil {
		return nil
	}

	data, err := encode()
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(vfs.OS(), c.historyPath(), data)
}

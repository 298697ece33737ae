package main

import (
	"os"
	"path/filepath"

	"github.com/divvy-collector/divvy/internal/base/atomicfile"
	"github.com/divvy-collector/divvy/vfs"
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

// saveHistory writes the file, unless the storage path is not writable.
func (c *Collector) saveHistory() {
	if c.lock.file == nil {
		return
	}

	data, err := c.reporter.EncodeHistory()
	if err == nil {
		err = atomicfile.WriteUnsynced(vfs.OS(), c.historyPath(), data)
	}
	if err != nil {
		c.log.Info("history of the overview not saved", "err", err)
	}
}

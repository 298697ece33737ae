package node

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/fleet"
)

// maxRecordBytes is far above the size of any record, even if all its text is escaped.
const maxRecordBytes = 32 << 20

// recordPath returns the file that keeps events, problems and the volume of jobs between two processes.
// The checksum of gzip reveals damage.
func (c *Collector) recordPath() string { return filepath.Join(c.cfg.StoragePath, "history.json.gz") }

// restoreRecord passes the file to the reporter. An unreadable one becomes an event.
func (c *Collector) restoreRecord() {
	keeper := c.reporter.Keeper
	name := c.cfg.Cluster.Node.Name

	data, err := readCompressed(c.recordPath())
	if err == nil {
		err = keeper.Restore(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.log.Warn("history of events not restored; collected data is not affected", "path", c.recordPath(), "err", err)
		keeper.AddEvent(fleet.EventUnobserved, name+" has lost its copy of the history, because history.json.gz is unreadable: "+err.Error())
	}

	if c.cluster.node == nil { // a member has an event when it joins
		keeper.AddEvent(fleet.EventStarted, name+" started")
	}
}

func readCompressed(path string) ([]byte, error) {
	data, err := atomicfile.Read(vfs.OS(), path)
	if err != nil {
		return nil, err
	}

	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, maxRecordBytes))
}

// writeRecord writes the file, unless the storage path is not writable.
func (c *Collector) writeRecord() error {
	if c.lock.file == nil {
		return nil
	}

	data, err := c.reporter.Keeper.Encode()
	if err != nil {
		return err
	}

	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err = w.Write(c.output.secrets.Mask(data)) // the next process may not know these secrets
	err = errors.Join(err, w.Close())
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(vfs.OS(), c.recordPath(), compressed.Bytes())
}

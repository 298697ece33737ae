package journal

import (
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry"
)

// A position records how far a journal has been read.
type position struct {
	base *entryCursor  // sources that are not in read start after it; nil: unknown
	read []entryCursor // the last entry of each source, the newest at the end
}

// equal reports whether p and q are the same.
func (p position) equal(q position) bool {
	sameBase := p.base == q.base
	if p.base != nil && q.base != nil {
		sameBase = *p.base == *q.base
	}
	return sameBase && slices.Equal(p.read, q.read)
}

// findOldest returns the time in Unix µs before which the entries of sources without a cursor are skipped.
func (p position) findOldest(firstStart time.Time, maxAge time.Duration) uint64 {
	if len(p.read) >= maxSources { // older sources have been read, and have lost their cursors
		return p.read[len(p.read)-maxSources].time
	}
	if maxAge == 0 {
		return 0
	}

	// Entries after the last one read are never old, even if maxAge has been lowered since.
	oldest := uint64(max(0, firstStart.Add(-maxAge).UnixMicro()))
	if n := len(p.read); n > 0 {
		oldest = min(oldest, p.read[n-1].time)
	}
	return oldest
}

// dropBefore returns p without the cursors before a time in Unix µs.
func (p position) dropBefore(from uint64) position {
	if p.base != nil && p.base.time < from {
		p.base = nil
	}
	p.read = slices.DeleteFunc(slices.Clone(p.read), func(l entryCursor) bool { return l.time < from })
	return p
}

const maxSources = 1000 // whose positions are kept: the newest

// encode returns "-" or the cursor of base, and the cursors of read, separated by spaces.
func (p position) encode() []byte {
	parts := []string{"-"}
	if p.base != nil {
		parts[0] = p.base.String()
	}
	for _, l := range p.read[max(0, len(p.read)-maxSources):] {
		parts = append(parts, l.String())
	}
	return []byte(strings.Join(parts, " "))
}

func decodePosition(text string) (position, error) {
	var p position
	for i, part := range strings.Fields(text) {
		if i == 0 && part == "-" {
			continue
		}

		l, err := parseCursor(part)
		if err != nil {
			return position{}, err
		}
		if i == 0 {
			p.base = &l
		} else {
			p.read = append(p.read, l)
		}
	}
	return p, nil
}

// A positionFile keeps a position on disk.
type positionFile struct {
	log   *positions.Log
	saved position
}

func newPositionFile(disk vfs.FS, dir string) *positionFile {
	return &positionFile{log: positions.NewJournalLog(disk, dir)}
}

// load returns the last valid position. Without a file it returns fs.ErrNotExist.
func (f *positionFile) load() (position, error) {
	f.log.RemoveOutdated()
	records, err := f.log.Read()
	for _, record := range slices.Backward(records) {
		if f.saved, err = decodePosition(string(record)); err == nil {
			break
		}
	}
	return f.saved, err
}

// save writes p if it has changed. After an error the next call retries.
func (f *positionFile) save(p position) error {
	if f.log.IsOpen() && p.equal(f.saved) {
		return nil
	}

	var err error
	if record := p.encode(); f.log.IsOpen() && !f.log.IsLarge() {
		err = f.log.Append(record)
	} else {
		// A new file has no earlier record to fall back on, and a damaged newline joins two lines.
		err = f.log.Rewrite(record, record, record)
	}
	if err != nil {
		return err
	}

	f.saved = p
	return nil
}

func (f *positionFile) close() { _ = f.log.Close() } // all writes have been checked

// importPosition returns the cursor that Alloy has saved for a component, or Promtail for a job.
func importPosition(name, key string) (p position, err error) {
	err = positions.Import(vfs.OS(), name, func(path, value string) error {
		if path != "cursor-"+telemetry.ToAlloyID(key) || value == "" {
			return nil
		}

		last, err := parseCursor(value)
		if err == nil {
			p = position{base: &last, read: []entryCursor{last}}
		}
		return err
	})
	return p, err
}

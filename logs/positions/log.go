package positions

import (
	"errors"
	"fmt"
	"path"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// ErrDamaged is returned when part of a Log or a Table cannot be read.
var ErrDamaged = errors.New("the file is damaged")

// A Log is a file to which changes of positions are appended, each with one write. Its user
// replaces it by a snapshot from time to time. It is not safe for concurrent use.
type Log struct {
	disk     vfs.FS
	name     string
	codec    codec
	minBytes int64 // IsLarge is false up to this size

	syncedFile       // Rewrite opens it
	end        int64 // of the last whole record
	compacted  int64 // size after the last Rewrite
	buf        []byte
}

// RemoveOutdated calls the function of that name for the file of l.
func (l *Log) RemoveOutdated() { RemoveOutdated(l.disk, l.name) }

// NewFileLog returns the Log of loki.source.file in dir.
func NewFileLog(disk vfs.FS, dir string) *Log {
	return &Log{disk: disk, name: path.Join(dir, "positions"), codec: binaryCodec{}, minBytes: 1 << 20}
}

// NewJournalLog returns the Log of loki.source.journal in dir. Its records must be lines of text.
func NewJournalLog(disk vfs.FS, dir string) *Log {
	return &Log{disk: disk, name: path.Join(dir, "position"), codec: lineCodec{}, minBytes: 64 << 10}
}

// Read returns the valid records, oldest first, even with ErrDamaged. For a missing file it returns
// fs.ErrNotExist.
func (l *Log) Read() ([][]byte, error) {
	content, err := atomicfile.Read(l.disk, l.name)
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}

	records, complete := l.codec.splitRecords(content)
	if !complete {
		err = fmt.Errorf("read positions from %s: %w", l.name, ErrDamaged)
	}
	return records, err
}

// IsOpen reports whether Append may be called.
func (l *Log) IsOpen() bool { return l.file != nil }

// IsLarge reports whether a Rewrite is due.
func (l *Log) IsLarge() bool { return l.end > max(l.minBytes, 4*l.compacted) }

// IsLost reports whether the open file has been deleted or replaced.
func (l *Log) IsLost() bool {
	if l.file == nil {
		return false
	}
	named, err := l.file.Named(l.name)
	return err == nil && !named
}

// Append adds records with one write. After an error the next records overwrite them.
func (l *Log) Append(records ...[]byte) error {
	l.buf = l.buf[:0]
	for _, record := range records {
		l.buf = l.codec.appendRecord(l.buf, record)
	}

	if err := l.writeAt(l.buf, l.end); err != nil {
		return fmt.Errorf("write positions: %w", err)
	}
	l.end += int64(len(l.buf))
	return nil
}

// Rewrite replaces the file by one that has only these records.
func (l *Log) Rewrite(records ...[]byte) error {
	content := []byte(l.codec.fileHeader())
	for _, record := range records {
		content = l.codec.appendRecord(content, record)
	}

	// The new file is synced. An error must not prevent it, or the old one would grow without limit.
	if l.syncLines != nil {
		_ = l.syncLines()
	}

	file, err := atomicfile.Create(l.disk, l.name, content)
	if err != nil {
		l.compacted = max(l.compacted, l.end) // IsLarge delays the next attempt
		if l.IsLost() {
			l.replaceFile(nil)
		}
		return fmt.Errorf("write positions: %w", err)
	}

	l.replaceFile(file)
	l.end = int64(len(content))
	l.compacted = l.end
	return nil
}

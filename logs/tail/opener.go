package tail

import (
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A fileOpener opens files, and detects their compression and encoding.
type fileOpener struct {
	settings      *Settings
	chars         charset              // of files without a byte-order mark; zero before setEncoding
	findBirthTime func(*os.File) int64 // tests replace it
}

// setEncoding sets the default encoding. The name must be valid.
func (o *fileOpener) setEncoding(name string) { o.chars, _ = newCharset(name) }

// isConfigured reports whether setEncoding has been called.
func (o *fileOpener) isConfigured() bool { return o.chars.newline != nil }

// openFile opens a file for a log. It does not add it to the fileTable.
func (o *fileOpener) openFile(path string, l *log, now time.Time) (*file, error) {
	fd, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // a pipe would block
	if err != nil {
		return nil, err
	}

	f := &file{fd: fd, path: path, log: l, opened: now, limit: math.MaxInt64}
	f.fileInfo, err = statFile(fd)
	if err == nil {
		err = f.checkType()
	}
	if err != nil {
		_ = fd.Close() // it was not read
		return nil, err
	}

	f.birthTime = o.findBirthTime(fd)
	f.changed = minTime(now, time.Unix(0, f.modified))
	o.detectFormat(f)
	return f, nil
}

// inspectFile returns the result of check for the file at path, or false if it cannot be opened.
func (o *fileOpener) inspectFile(path string, now time.Time, check func(*file) bool) bool {
	f, err := o.openFile(path, nil, now)
	if err != nil {
		return false
	}
	defer f.fd.Close()
	return check(f)
}

// detectFormat finds the compression and the encoding of f.
func (o *fileOpener) detectFormat(f *file) {
	f.src = f.fd
	f.compressed = nil
	if format := detectCompression(f.fd, o.settings.Format); format != "" {
		f.compressed = &decompressor{fd: f.fd, format: format}
		f.src = f.compressed
	}
	f.chars = o.chars.detectFrom(f.src)
}

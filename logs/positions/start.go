package positions

import (
	"os"
	"path"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// startName is the file with the time of a source's first start.
const startName = "started.v1"

// FirstStart returns when the source in dir first started, and stores now if it never has. Arguments that skip
// old data refer to that time. Call it before the positions are written.
//
// 0.6.0 has not stored the time. It has a position for each log that it has found, so the last change of its
// positions serves, less the time that the source may take to find a log.
func FirstStart(disk vfs.FS, dir string, now time.Time, discoveryLag time.Duration) time.Time {
	name := path.Join(dir, startName)
	if first, ok := ReadTime(disk, name); ok {
		return first
	}

	// The modification time also replaces the content of a damaged file.
	first := now
	for _, own := range []string{startName, "position", "positions"} {
		if info, err := os.Stat(path.Join(dir, own)); err == nil && info.ModTime().Before(first) {
			first = info.ModTime().Add(-discoveryLag)
		}
	}

	_ = WriteTime(disk, name, first) // the positions report a failing disk, and the next start retries
	return first
}

// ReadTime returns the time in a file of WriteTime, or false if the file is missing or damaged.
func ReadTime(disk vfs.FS, name string) (time.Time, bool) {
	content, _ := atomicfile.Read(disk, name)
	records, _ := lineCodec{}.splitRecords(content)
	if len(records) == 0 {
		return time.Time{}, false
	}

	nanos, err := strconv.ParseInt(string(records[0]), 10, 64)
	return time.Unix(0, nanos), err == nil
}

// WriteTime replaces a file by one record of a lineCodec, which has the time in Unix ns.
func WriteTime(disk vfs.FS, name string, at time.Time) error {
	return atomicfile.Write(disk, name, lineCodec{}.appendRecord(nil, strconv.AppendInt(nil, at.UnixNano(), 10)))
}

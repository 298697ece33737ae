package queue

import (
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/vfs"
)

// IsQueue reports whether a directory with these files is that of a queue.
func IsQueue(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, _, isSegment := parseSegmentName(name)
		return isSegment || name == "cursor"
	})
}

// Inspect returns the Stats of a closed queue without changing its data. SetAside includes
// quarantined files. The error is ErrLocked if the queue is open.
func Inspect(disk vfs.FS, name string) (Stats, error) {
	x := &index{}
	dir := newDirectory(Config{FS: disk, Dir: name}.withDefaults(), x.setFault)

	// The lock is released at once, because reading a large queue must not delay an Open.
	lock, err := disk.Lock(dir.filePath("lock"))
	if err != nil {
		return Stats{}, err
	}
	_ = lock.Close() // it was not written

	found, err := recoverDirectory(dir)
	if err != nil {
		return Stats{}, err
	}
	x.loadRecovered(found)
	stats := x.snapshotStats()

	files, err := disk.List(name)
	for _, file := range files {
		if strings.HasSuffix(file, damagedSuffix) {
			stats.SetAside++
		}
	}
	return stats, err
}

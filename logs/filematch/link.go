package filematch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// FindBrokenLink returns an error for the link without a destination that path is or passes
// through, or nil.
func FindBrokenLink(path string) *fs.PathError {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}

		if destination, err := os.Readlink(path); err == nil {
			reason := fmt.Errorf("the link leads to %q, which does not exist: in a container, mount that directory too", destination)
			return &fs.PathError{Op: "follow", Path: path, Err: reason}
		}
	}
	return nil
}

// recordBrokenLink records a link that keeps the current pattern from matching any file. Links that
// a wildcard matches become targets, and their reader reports them.
func (l *searchLog) recordBrokenLink() {
	if broken := FindBrokenLink(l.pattern); broken != nil {
		dir := filepath.Dir(broken.Path)
		l.snapshot = append(l.snapshot, pathDigest{dir, true, digestDirectory(dir)})
		l.recordError(broken.Path, broken)
	}
}

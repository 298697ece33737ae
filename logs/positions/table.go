package positions

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"sync"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// A Table has a position for each namespace, and stores all of them as one JSON document. It is
// safe for concurrent use.
type Table[P comparable] struct {
	// SyncLines makes the forwarded lines survive a power cut. It may be nil.
	SyncLines func() error

	disk    vfs.FS
	name    string
	writing sync.Mutex // held during Save

	mu      sync.Mutex
	known   map[string]P
	changed bool
}

type tableFile[P any] struct {
	Version    int          `json:"version"`
	Namespaces map[string]P `json:"namespaces"`
}

// OpenTable reads the table in dir. If there is none, it starts with the result of inherit.
func OpenTable[P comparable](disk vfs.FS, dir string, inherit func() (map[string]P, error)) (*Table[P], error) {
	t := &Table[P]{disk: disk, name: path.Join(dir, "positions.json"), known: map[string]P{}}
	RemoveOutdated(disk, t.name)

	var file tableFile[P]
	text, err := atomicfile.Read(disk, t.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		file.Namespaces, err = inherit()
		if err != nil {
			return nil, err
		}
	case err != nil:
		return nil, fmt.Errorf("read positions: %w", err)
	default:
		if err := json.Unmarshal(text, &file); err != nil {
			return nil, fmt.Errorf("read positions: %w; repair %s, or remove it to read the logs again", err, t.name)
		}
	}

	maps.Copy(t.known, file.Namespaces)
	return t, nil
}

// Get returns the position of a namespace, or false if it has none.
func (t *Table[P]) Get(namespace string) (P, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, ok := t.known[namespace]
	return p, ok
}

// Put replaces the position of a namespace in memory.
func (t *Table[P]) Put(namespace string, p P) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known[namespace] != p {
		t.known[namespace] = p
		t.changed = true
	}
}

// Save writes the table if it has changed. After an error the next call retries.
func (t *Table[P]) Save() error {
	t.writing.Lock()
	defer t.writing.Unlock()

	t.mu.Lock()
	changed := t.changed
	known := maps.Clone(t.known)
	t.changed = false
	t.mu.Unlock()
	if !changed {
		return nil
	}

	// An error must not prevent the write, or a restart would repeat all lines since then.
	if t.SyncLines != nil {
		_ = t.SyncLines()
	}

	text, err := json.Marshal(tableFile[P]{Version: 1, Namespaces: known})
	if err == nil {
		err = atomicfile.Write(t.disk, t.name, text)
	}
	if err == nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed = true
	return fmt.Errorf("save positions: %w", err)
}

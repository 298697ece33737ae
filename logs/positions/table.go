package positions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"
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

// A tableFile has each position twice:
//
//	{"version":2,"records":[
//	{"crc":CRC-32C of the entry,"entry":{NAMESPACE:POSITION}},
//	…
//	],"namespaces":{NAMESPACE:POSITION,…}}
//
// A record is valid even if other lines are not. Version 1 has only the namespaces, which 0.6.0 reads.
type tableFile[P any] struct {
	Namespaces map[string]P `json:"namespaces"`
}

type tableRecord struct {
	CRC   uint32          `json:"crc"`
	Entry json.RawMessage `json:"entry"`
}

func encodeTable[P any](known map[string]P) ([]byte, error) {
	var records [][]byte
	for _, namespace := range slices.Sorted(maps.Keys(known)) {
		entry, err := json.Marshal(map[string]P{namespace: known[namespace]})
		if err != nil {
			return nil, err
		}
		records = append(records, fmt.Appendf(nil, `{"crc":%d,"entry":%s}`, crc32.Checksum(entry, castagnoli), entry))
	}

	all, err := json.Marshal(known)
	const format = `{"version":2,"records":[` + "\n%s\n" + `],"namespaces":%s}`
	return fmt.Appendf(nil, format, bytes.Join(records, []byte(",\n")), all), err
}

// decodeTable adds the valid positions of a file to known, and reports whether the document is valid.
func decodeTable[P any](text []byte, known map[string]P) (complete bool) {
	var file tableFile[P]
	complete = json.Unmarshal(text, &file) == nil
	if complete {
		maps.Copy(known, file.Namespaces)
	}

	for line := range bytes.Lines(text) {
		var r tableRecord
		err := json.NewDecoder(bytes.NewReader(line)).Decode(&r)
		if err == nil && r.CRC == crc32.Checksum(r.Entry, castagnoli) {
			_ = json.Unmarshal(r.Entry, &known) // encodeTable has written it
		}
	}
	return complete
}

// OpenTable reads the table in dir. If there is none, it starts with the result of inherit. With
// ErrDamaged it returns a table that has the valid positions.
func OpenTable[P comparable](disk vfs.FS, dir string, inherit func() (map[string]P, error)) (*Table[P], error) {
	t := &Table[P]{disk: disk, name: path.Join(dir, "positions.json"), known: map[string]P{}}
	RemoveOutdated(disk, t.name)

	text, err := atomicfile.Read(disk, t.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		inherited, err := inherit()
		if err != nil {
			return nil, err
		}
		maps.Copy(t.known, inherited)
	case err != nil:
		return nil, fmt.Errorf("read positions: %w", err)
	case !decodeTable(text, t.known):
		t.changed = true
		return t, fmt.Errorf("read positions from %s: %w", t.name, ErrDamaged)
	}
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

	text, err := encodeTable(known)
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

package receivers

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// The directory of a receiver has two copies of its positions, so that the damage of one costs at
// most syncInterval. Bytes after the JSON are ignored.
//
//	| version = 1: 1 | length of the JSON: 4 | its CRC-32: 4 | storedPositions as JSON |
const (
	latestFile = "positions"        // overwritten at each change, without waiting for the disk
	syncedFile = "positions.synced" // replaced atomically

	positionsVersion = 1
	positionsHeader  = 9

	// syncInterval is the time for which Linux keeps a written page in memory.
	syncInterval = 30 * time.Second
)

type storedPositions struct {
	Sequence uint64            `json:"sequence"` // of the write; the greater one is the later copy
	Mirror   string            `json:"mirror"`   // see operatorStorage
	Values   map[string][]byte `json:"values"`
}

func (s storedPositions) encode() []byte {
	text, _ := json.Marshal(s) // it has only strings and numbers
	data := binary.BigEndian.AppendUint32([]byte{positionsVersion}, uint32(len(text)))
	data = binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(text))
	return append(data, text...)
}

var errDamaged = errors.New("the content is damaged")

func decodePositions(data []byte) (s storedPositions, err error) {
	if len(data) < positionsHeader || data[0] != positionsVersion {
		return s, errDamaged
	}

	text := data[positionsHeader:]
	text = text[:min(uint32(len(text)), binary.BigEndian.Uint32(data[1:]))]
	if crc32.ChecksumIEEE(text) != binary.BigEndian.Uint32(data[5:]) {
		return s, errDamaged
	}

	err = json.Unmarshal(text, &s)
	return s, err
}

// Positions are the reading progress of one component. They outlive the receivers that a reload
// replaces, also while the disk fails. They are safe for concurrent use.
type Positions struct {
	dir string

	mu       sync.Mutex // also serialises the writes
	stored   storedPositions
	isLoaded bool
	lostAt   time.Time // of the last write, if no copy was readable
	isSaved  bool      // latestFile is current
	isSynced bool      // syncedFile is current
	syncedAt time.Time
}

// NewPositions returns the positions in dir. If dir is empty, they are kept only in memory.
func NewPositions(dir string) *Positions {
	return &Positions{dir: dir, stored: storedPositions{Values: map[string][]byte{}}, isSaved: true, isSynced: true}
}

// load reads the later of the intact copies, unless that has been done.
func (p *Positions) load(log *zap.Logger) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.isLoaded || p.dir == "" {
		return
	}
	p.isLoaded = true

	for _, name := range []string{latestFile, syncedFile} {
		name = filepath.Join(p.dir, name)
		data, readErr := os.ReadFile(name)
		s, err := decodePositions(data)

		if err == nil && s.Sequence > p.stored.Sequence {
			p.stored = s
		}
		if info, statErr := os.Stat(name); err != nil && statErr == nil {
			log.Warn("cannot read a copy of the positions", zap.String("file", name), zap.Error(errors.Join(readErr, err)))
			p.lostAt = info.ModTime()
		}
	}

	if p.stored.Sequence > 0 {
		p.lostAt = time.Time{}
	}
}

// findLoss returns the time of the last write of positions that could not be read, if there are any.
func (p *Positions) findLoss() (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lostAt, !p.lostAt.IsZero()
}

// get returns a position, or nil. The caller must not modify it.
func (p *Positions) get(key string) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stored.Values[key]
}

func (p *Positions) copyStored() storedPositions {
	p.mu.Lock()
	defer p.mu.Unlock()

	s := p.stored
	s.Values = maps.Clone(s.Values)
	return s
}

// set stores a position, and the name of the mirror that has it too. An empty value differs from none.
func (p *Positions) set(key string, value []byte, mirror string) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	old, exists := p.stored.Values[key]
	if !exists || !bytes.Equal(old, value) || mirror != p.stored.Mirror {
		p.stored.Values[key] = append([]byte{}, value...)
		p.stored.Mirror = mirror
		p.stored.Sequence++
		p.isSaved, p.isSynced = false, false
	}
	return p.saveLocked(time.Since(p.syncedAt) >= syncInterval)
}

// sync makes both copies current.
func (p *Positions) sync() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.saveLocked(true)
}

// saveLocked writes the copies that are outdated. The caller must hold mu.
func (p *Positions) saveLocked(shouldSync bool) error {
	if p.dir == "" {
		return nil
	}

	var syncErr, saveErr error
	if shouldSync && !p.isSynced {
		syncErr = atomicfile.Write(vfs.OS(), filepath.Join(p.dir, syncedFile), p.stored.encode())
		p.isSynced = syncErr == nil
		if p.isSynced {
			p.syncedAt = time.Now()
		}
	}

	if !p.isSaved {
		saveErr = overwriteFile(filepath.Join(p.dir, latestFile), p.stored.encode())
		p.isSaved = saveErr == nil
	}
	return errors.Join(syncErr, saveErr)
}

// overwriteFile writes in place. That works on a full disk, and ext4 would start to write to the disk
// after each truncation or rename.
func overwriteFile(name string, data []byte) error {
	f, err := vfs.OS().Create(name, false)
	if err != nil {
		return err
	}

	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

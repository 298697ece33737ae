package tail

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
)

// The positions of files that no longer exist are kept, because logrotate compresses a file a day
// or a week after its rename.
const (
	keepUnusedFor = 10 * 24 * time.Hour
	maxUnused     = 20_000
)

// A positionStore has all positions, in memory and on disk. A failed write only repeats lines after the
// next start.
type positionStore struct {
	log *positions.Log

	byKey   map[uint64]*position
	byID    map[inode][]*position         // a file has one for each of its selected links
	byBase  map[string][]*position        // by trimRotation of their paths, in the order of their keys
	byName  map[string]map[*position]bool // by findLogName of their paths
	lastKey uint64

	firstStart time.Time // of the source
	isDamaged  bool      // open may have lost positions

	unsaved, dropped []*position
	buf              []byte
	records          [][]byte // parts of buf
}

// open reads the positions in dir, and rewrites them. After an error the store is usable, but
// may lack some.
func (s *positionStore) open(disk vfs.FS, dir string, now time.Time) error {
	*s = positionStore{
		log:    positions.NewFileLog(disk, dir),
		byKey:  map[uint64]*position{},
		byID:   map[inode][]*position{},
		byBase: map[string][]*position{},
		byName: map[string]map[*position]bool{},
	}

	s.log.RemoveOutdated()
	s.firstStart = positions.FirstStart(disk, dir, now, discoveryLag)

	records, err := s.log.Read()
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	} else if err != nil && !errors.Is(err, positions.ErrDamaged) {
		return err
	}

	for _, record := range records {
		if !decodeRecord(record, s.byKey) {
			err = positions.ErrDamaged
		}
	}
	s.isDamaged = err != nil

	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		s.lastKey = key
		s.addToIndexes(s.byKey[key])
	}
	return errors.Join(err, s.rewrite())
}

func (s *positionStore) addToIndexes(p *position) {
	s.byKey[p.key] = p
	if p.id != (inode{}) {
		s.byID[p.id] = append(s.byID[p.id], p)
	}

	base := trimRotation(p.path)
	s.byBase[base] = append(s.byBase[base], p)

	name := findLogName(p.path)
	if s.byName[name] == nil {
		s.byName[name] = map[*position]bool{}
	}
	s.byName[name][p] = true
}

// removeFrom removes a value from the list of a key, without changing the old list.
func removeFrom[K, V comparable](lists map[K][]V, key K, value V) {
	lists[key] = slices.DeleteFunc(slices.Clone(lists[key]), func(v V) bool { return v == value })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// listRelatives returns the positions whose paths differ from path at most by a rotation, oldest first.
func (s *positionStore) listRelatives(path string) []*position { return s.byBase[trimRotation(path)] }

// findLatest returns the latest position of a log, or nil.
func (s *positionStore) findLatest(path string) *position {
	for _, p := range slices.Backward(s.listRelatives(path)) {
		if p.path == path {
			return p
		}
	}
	return nil
}

// isNumberedLog reports whether p has a name such as job.log.1 although no job.log is known.
func (s *positionStore) isNumberedLog(p *position) bool {
	return !p.isMoved && s.isRotatedWithoutLog(p.path)
}

// wasRead reports whether an earlier file at this path has been read. Its position may have moved
// to a rotated name.
func (s *positionStore) wasRead(path string) bool {
	if s.findLatest(path) != nil {
		return true
	}
	return slices.ContainsFunc(s.listRelatives(path), func(p *position) bool {
		return p.isMoved && canRotateTo(path, p.path)
	})
}

// findReadTime returns the time up to which a log has been read completely, in Unix ns. That is the
// earliest time of its unfinished positions, or else the latest time of all.
func (s *positionStore) findReadTime(path string) (at int64) {
	hasUnfinished := false
	for _, p := range s.listRelatives(path) {
		switch {
		case p.path != path:
		case !p.final && !hasUnfinished:
			at = p.at
			hasUnfinished = true
		case !p.final:
			at = min(at, p.at)
		case !hasUnfinished:
			at = max(at, p.at)
		}
	}
	return at
}

// findLastActivity returns the latest time at which the source is known to have run.
func (s *positionStore) findLastActivity() time.Time {
	at := s.firstStart.UnixNano()
	for _, p := range s.byKey {
		at = max(at, p.at)
	}
	return time.Unix(0, at)
}

// add returns a new position at the start of a file.
func (s *positionStore) add(id inode, path string, at int64) *position {
	s.lastKey++
	p := &position{key: s.lastKey, originID: rand.Uint64(), id: id, path: path, at: at}
	s.addToIndexes(p)
	s.markChanged(p)
	return p
}

// setInode records the file that has the content of p. The zero inode means none.
func (s *positionStore) setInode(p *position, id inode) {
	removeFrom(s.byID, p.id, p)
	p.id = id
	if id != (inode{}) {
		s.byID[id] = append(s.byID[id], p)
	}
	s.markChanged(p)
}

// moveToLog makes p the latest position of another log.
func (s *positionStore) moveToLog(p *position, path string) {
	s.drop(p)

	s.lastKey++
	p.key = s.lastKey
	p.path = path
	p.pathSaved = false
	p.isMoved = true

	s.addToIndexes(p)
	s.markChanged(p)
}

func (s *positionStore) markChanged(p *position) {
	if !p.unsaved {
		p.unsaved = true
		s.unsaved = append(s.unsaved, p)
	}
}

func (s *positionStore) drop(p *position) {
	delete(s.byKey, p.key)
	removeFrom(s.byID, p.id, p)
	removeFrom(s.byBase, trimRotation(p.path), p)

	name := findLogName(p.path)
	delete(s.byName[name], p)
	if len(s.byName[name]) == 0 {
		delete(s.byName, name)
	}

	s.dropped = append(s.dropped, new(*p))
}

// save writes all changes with one write. After an error the next call includes them.
func (s *positionStore) save() error {
	if len(s.unsaved)+len(s.dropped) == 0 {
		return nil
	}
	if !s.log.IsOpen() {
		return s.rewrite()
	}

	s.buf = s.buf[:0]
	s.records = s.records[:0]
	for _, p := range s.unsaved {
		if s.byKey[p.key] == p {
			s.addRecord(p, false)
		}
	}
	for _, p := range s.dropped {
		s.addRecord(p, true)
	}
	return s.finishSave(s.log.Append(s.records...))
}

func (s *positionStore) addRecord(p *position, dropped bool) {
	from := len(s.buf)
	s.buf = appendPosition(s.buf, p, dropped)
	s.records = append(s.records, s.buf[from:])
}

// rewrite replaces the file by one that has each position once.
func (s *positionStore) rewrite() error {
	var records [][]byte
	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		p := *s.byKey[key]
		p.pathSaved = false
		records = append(records, appendPosition(nil, &p, false))
	}
	return s.finishSave(s.log.Rewrite(records...))
}

func (s *positionStore) finishSave(err error) error {
	if err != nil {
		return err
	}

	for _, p := range s.unsaved {
		p.unsaved = false
		p.pathSaved = true
	}
	s.unsaved = s.unsaved[:0]
	s.dropped = s.dropped[:0]
	return nil
}

// prune drops unused positions by age and number.
func (s *positionStore) prune(now time.Time, isUsed func(*position) bool) {
	unused := slices.DeleteFunc(slices.Collect(maps.Values(s.byKey)), isUsed)
	slices.SortFunc(unused, func(a, b *position) int {
		return cmp.Or(cmp.Compare(b.at, a.at), cmp.Compare(b.key, a.key))
	})

	for i, p := range unused {
		if i >= maxUnused || p.at < now.Add(-keepUnusedFor).UnixNano() {
			s.drop(p)
		}
	}
}

// restoreFile rewrites the file if it has been deleted or replaced.
func (s *positionStore) restoreFile() {
	if s.log.IsLost() {
		_ = s.rewrite() // the next save reports the error
	}
}

// closeOrigins closes the origins of content that no file has.
func (s *positionStore) closeOrigins() {
	for _, p := range s.byKey {
		if p.origin != nil {
			p.origin.Close()
		}
	}
}

func (s *positionStore) close() error { return errors.Join(s.save(), s.log.Close()) }

func (s *positionStore) assignPosition(p *position, f *file) {
	if p.id != f.id || p.at < f.birthTime {
		p.at = max(p.at, f.birthTime)
		s.setInode(p, f.id)
	}
}

// releasePosition records that the file of p no longer has its content.
func (s *positionStore) releasePosition(p *position) {
	s.setInode(p, inode{})
	if p.isEmpty() {
		s.drop(p)
	}
}

// updatePosition moves the position of f to its first line that is undelivered or held. It returns
// false if a stage holds one.
func (s *positionStore) updatePosition(f *file) bool {
	p := f.pos
	off := f.origin.Position(f.sent)
	if off == p.off {
		return off == f.sent
	}

	before := f.before
	if off != f.off && f.compressed == nil {
		var err error
		before, err = readBefore(f.src, off)
		if err != nil { // the file has just been truncated
			return off == f.sent
		}
	}

	p.off = off
	p.tail = xxhash.Sum64(before)
	if f.compressed == nil {
		p.extendHead(f.src, off)
	}
	s.markChanged(p)
	return off == f.sent
}

package vfs

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// sectorBytes is the unit that a disk writes atomically.
const sectorBytes = 512

// Crash returns a copy of the disk as it would be after a kill: all written data, and no locks. m
// remains usable.
func (m *Mem) Crash() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()

	c := NewMem()
	maps.Copy(c.dirs, m.dirs)

	clones := map[*inode]*inode{}
	clone := func(f *inode) *inode {
		if clones[f] == nil {
			clones[f] = &inode{data: slices.Clone(f.data), synced: slices.Clone(f.synced)}
		}
		return clones[f]
	}
	for name, f := range m.names {
		c.names[name] = clone(f)
	}
	for name, f := range m.durable {
		c.durable[name] = clone(f)
	}
	return c
}

// PowerCut returns a possible state of the disk after a power cut: all synced data, and a part of
// the rest chosen by r. A name created or deleted since the last SyncDir may or may not exist. A
// sector written since the last Sync has its new or old content (zeros, if the file was shorter),
// and the file's length is between the old and the new one.
func (m *Mem) PowerCut(r *rand.Rand) *Mem {
	c := m.Crash()
	c.names = pickNames(r, c.durable, c.names)

	for _, name := range slices.Sorted(maps.Keys(c.names)) {
		f := c.names[name]
		f.data = pickSectors(r, f.synced, f.data)
		f.synced = slices.Clone(f.data)
	}
	c.durable = maps.Clone(c.names)
	return c
}

// pickNames keeps the entries common to old and now, and a random subset of the others. A renamed
// file keeps only one of its names.
func pickNames(r *rand.Rand, old, now map[string]*inode) map[string]*inode {
	picked := map[string]*inode{}
	placed := map[*inode]bool{}
	pick := func(from, other map[string]*inode) {
		for _, name := range slices.Sorted(maps.Keys(from)) {
			f := from[name]
			if picked[name] != nil || placed[f] {
				continue
			}
			if other[name] == f || r.IntN(2) == 0 {
				picked[name] = f
				placed[f] = true
			}
		}
	}
	pick(old, now)
	pick(now, old)

	for name, f := range old { // a renamed file has one of its names
		if slices.Contains(slices.Collect(maps.Values(now)), f) && !placed[f] && picked[name] == nil {
			picked[name] = f
			placed[f] = true
		}
	}
	return picked
}

// pickSectors mixes the sectors of two versions of a file.
func pickSectors(r *rand.Rand, old, now []byte) []byte {
	n := len(old) + r.IntN(max(len(now)-len(old), 0)+1)
	mix := make([]byte, n)
	copy(mix, old)

	for off := 0; off < n; off += sectorBytes {
		if end := min(off+sectorBytes, n); r.IntN(2) == 0 && off < len(now) {
			copy(mix[off:end], now[off:])
		}
	}
	return mix
}

package tail

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// trimRotation returns a path without the additions of a rotation, such as .1, -20261231, .old and .gz.
// An index or a date may also precede the extension.
func trimRotation(path string) string {
	dir, name := filepath.Split(trimCompression(path))
	for {
		at := strings.LastIndexAny(name, ".-_")
		if at <= 0 || !isRotationSuffix(name[at+1:]) {
			break
		}
		name = name[:at]
	}

	ext := filepath.Ext(name)
	stem := name[:len(name)-len(ext)]

	// In app-2026-12-31.log, a date of at least eight digits precedes the extension.
	at := strings.LastIndexFunc(stem, func(r rune) bool { return !strings.ContainsRune("0123456789-_.T:", r) }) + 1
	if at > 0 && countDigits(stem[at:]) >= 8 && strings.ContainsAny(stem[at:at+1], "-_.") {
		stem = stem[:at]
	} else if at := strings.LastIndexByte(stem, '.'); at > 0 && parseIndex(stem, stem[:at]) >= 0 {
		stem = stem[:at]
	}
	return dir + stem + ext
}

// findLogName returns the file name of a path without the additions of a rotation.
func findLogName(path string) string { return filepath.Base(trimRotation(path)) }

func trimCompression(path string) string {
	if ext := filepath.Ext(path); ext == ".gz" || ext == ".bz2" || ext == ".z" {
		return strings.TrimSuffix(path, ext)
	}
	return path
}

func isRotationSuffix(part string) bool {
	if part == "old" || part == "bak" {
		return true
	}
	return strings.Trim(part, "0123456789T:Z") == "" && countDigits(part) > 0
}

func countDigits(s string) (n int) {
	for _, c := range []byte(s) {
		if c >= '0' && c <= '9' {
			n++
		}
	}
	return n
}

// canRotateTo reports whether a rotation could turn one path into another. A rotation adds a
// suffix, raises an index or compresses; it never replaces one date by another. It may also change
// the directory.
func canRotateTo(from, to string) bool {
	from, to = filepath.Base(from), filepath.Base(to)
	base := trimRotation(to)
	if from == to || to == base || trimRotation(from) != base {
		return false
	}

	isCompressed := trimCompression(to) != to
	from, to = trimCompression(from), trimCompression(to)
	if from == base || from == to {
		return true
	}

	// job.1.log and job.2.log are often logs of their own. A rename is recognized by the inode.
	if ext := filepath.Ext(base); isCompressed && filepath.Ext(to) == ext {
		from = strings.TrimSuffix(from, ext)
		to = strings.TrimSuffix(to, ext)
		base = strings.TrimSuffix(base, ext)
	}

	i, j := parseIndex(from, base), parseIndex(to, base)
	return i >= 0 && j > i
}

// parseIndex returns N for the path base.N with up to three digits, and otherwise -1.
func parseIndex(path, base string) int {
	suffix := strings.TrimPrefix(path, base+".")
	if n, err := strconv.Atoi(suffix); err == nil && len(suffix) <= 3 {
		return n
	}
	return -1
}

// A dirCache caches directory listings for one poll.
type dirCache struct {
	at       time.Time
	dirs     map[string]map[string][]string // by directory, then by trimRotation
	searched map[string]*searchedDir
}

func (c *dirCache) expire(now time.Time) {
	if c.at != now {
		*c = dirCache{at: now, dirs: map[string]map[string][]string{}, searched: map[string]*searchedDir{}}
	}
}

// listRelatives returns the other paths that differ from path only by the additions of a rotation.
func (c *dirCache) listRelatives(path string, now time.Time) (relatives []string) {
	c.expire(now)

	dir := filepath.Dir(path)
	if c.dirs[dir] == nil {
		c.dirs[dir] = map[string][]string{}
		entries, _ := os.ReadDir(dir) // a directory that cannot be listed has no candidates
		for _, e := range entries {
			name := filepath.Join(dir, e.Name())
			if base := trimRotation(name); base != name && !e.IsDir() {
				c.dirs[dir][base] = append(c.dirs[dir][base], name)
			}
		}
	}

	for _, name := range c.dirs[dir][trimRotation(path)] {
		if name != path {
			relatives = append(relatives, name)
		}
	}
	return relatives
}

package filematch

import (
	"errors"
	"hash/maphash"
	"io/fs"
	"os"
	"syscall"
)

// A snapshot has a digest of each file system result that a search has used. Checking it costs far
// less than a new search. It does not rely on modification times, which some network file systems
// do not update.
type snapshot []pathDigest

type pathDigest struct {
	path   string
	isList bool // of a directory; otherwise the type of a file
	digest uint64
}

// isCurrent reports whether the search would get the same results again.
func (s snapshot) isCurrent() bool {
	for _, a := range s {
		if a.isList && a.digest != digestDirectory(a.path) {
			return false
		}
		if !a.isList && a.digest != digestType(os.Stat(a.path)) {
			return false
		}
	}
	return true
}

// The digests of errors and types.
const (
	failedDigest = iota
	deniedDigest
	fileDigest
	directoryDigest
)

func digestType(info fs.FileInfo, err error) uint64 {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return deniedDigest
	case err != nil:
		return failedDigest
	case info.IsDir():
		return directoryDigest
	}
	return fileDigest
}

var directorySeed = maphash.MakeSeed()

// digestDirectory returns a hash of the entries of a directory, as the kernel encodes them.
func digestDirectory(path string) uint64 {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return digestType(nil, err)
	}
	defer syscall.Close(fd)

	var hash maphash.Hash
	hash.SetSeed(directorySeed)
	var entries [8 << 10]byte
	for {
		n, err := syscall.ReadDirent(fd, entries[:])
		if err != nil {
			return digestType(nil, err)
		}
		if n == 0 {
			return hash.Sum64()
		}
		hash.Write(entries[:n])
	}
}

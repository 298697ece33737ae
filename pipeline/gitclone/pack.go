package gitclone

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/format/idxfile"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

const (
	// An object, or the list of the paths in a tree, may have baseBytes, and bytesPerPackByte for
	// each byte of its pack file. The factor is the highest compression ratio of zlib.
	baseBytes        = 4 << 20
	bytesPerPackByte = 1032

	bytesPerEntry = 400  // the cost of a file or directory in a checkout, without its path
	maxDeltaDepth = 4095 // as in Git
)

// cloneChecked is git.PlainCloneContext with a validation of each pack file.
func cloneChecked(ctx context.Context, dir string, o *git.CloneOptions) (*git.Repository, error) {
	s := filesystem.NewStorage(osfs.New(filepath.Join(dir, git.GitDirName)), cache.NewObjectLRUDefault())
	return git.CloneContext(ctx, checkedStorage{s}, osfs.New(dir), o)
}

// A checkedStorage rejects pack files with which go-git would exhaust the memory or the stack.
// go-git allocates by the counts and sizes that a pack file declares, and follows cycles of deltas.
type checkedStorage struct{ *filesystem.Storage }

// Module returns the storage of a submodule.
func (s checkedStorage) Module(name string) (storage.Storer, error) {
	module, err := s.Storage.Module(name)
	if err != nil {
		return nil, err
	}
	return checkedStorage{module.(*filesystem.Storage)}, nil
}

// PackfileWriter returns a temporary file whose Close validates and stores its content.
func (s checkedStorage) PackfileWriter() (io.WriteCloser, error) {
	file, err := s.Filesystem().TempFile(".", "incoming")
	return incomingPack{file, s.Storage}, err
}

type incomingPack struct {
	billy.File
	storage *filesystem.Storage
}

func (p incomingPack) Close() error {
	if err := errors.Join(p.store(), p.File.Close(), p.storage.Filesystem().Remove(p.Name())); err != nil {
		return fmt.Errorf("read pack file: %w", err)
	}
	return nil
}

func (p incomingPack) store() error {
	size, err := p.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	limit := baseBytes + bytesPerPackByte*size

	scanner := packfile.NewScanner(io.NewSectionReader(p, 0, size))
	deltas, err := scanObjects(scanner, limit)
	if err != nil {
		return err
	}
	checksum, err := scanner.Checksum()
	if err != nil {
		return err
	}

	if err := packfile.WritePackfileToObjectStorage(p.storage, io.NewSectionReader(p, 0, size)); err != nil {
		return err
	}

	if err := checkDeltaChains(p.storage.Filesystem(), checksum, deltas); err != nil {
		return err
	}
	return checkTrees(p.storage, limit)
}

// scanObjects checks that a pack file has all the objects that it declares, and that none is
// larger than limit. It returns the headers of the deltas by their offsets.
func scanObjects(scanner *packfile.Scanner, limit int64) (map[int64]*packfile.ObjectHeader, error) {
	_, count, err := scanner.Header()
	if err != nil {
		return nil, err
	}

	deltas := map[int64]*packfile.ObjectHeader{}
	for i := range count {
		header, err := scanObject(scanner, limit)
		if err != nil {
			return nil, fmt.Errorf("object %d of %d: %w", i+1, count, err)
		}
		if header.Type.IsDelta() {
			deltas[header.Offset] = header
		}
	}
	return deltas, nil
}

func scanObject(scanner *packfile.Scanner, limit int64) (*packfile.ObjectHeader, error) {
	header, err := scanner.NextObjectHeader()
	if err != nil {
		return nil, err
	}

	var start prefixWriter
	length, _, err := scanner.NextObject(&start)
	if err != nil {
		return nil, err
	}
	if length != header.Length {
		return nil, fmt.Errorf("the header declares %d bytes, but the content has %d", header.Length, length)
	}

	if header.Type.IsDelta() { // it starts with the sizes of its base and of its result
		_, n := binary.Uvarint(start.bytes[:])
		size, m := binary.Uvarint(start.bytes[max(n, 0):])
		if n <= 0 || m <= 0 || size > uint64(limit) {
			return nil, fmt.Errorf("the delta declares %d bytes; the limit for this pack file is %d", size, limit)
		}
	}
	return header, nil
}

// A prefixWriter keeps the first bytes of its input.
type prefixWriter struct {
	bytes [2 * binary.MaxVarintLen64]byte
	n     int
}

func (w *prefixWriter) Write(p []byte) (int, error) {
	w.n += copy(w.bytes[w.n:], p)
	return len(p), nil
}

// checkDeltaChains follows the bases of each delta through the index of a stored pack file. If an
// object occurs twice, the index can lead from a delta back to itself.
func checkDeltaChains(fs billy.Filesystem, checksum plumbing.Hash, deltas map[int64]*packfile.ObjectHeader) error {
	if len(deltas) == 0 {
		return nil
	}

	file, err := fs.Open(fs.Join("objects", "pack", "pack-"+checksum.String()+".idx"))
	if err != nil {
		return err
	}
	defer file.Close()

	index := idxfile.NewMemoryIndex()
	if err := idxfile.NewDecoder(file).Decode(index); err != nil {
		return err
	}

	for start, delta := range deltas {
		for depth := 0; delta != nil; depth++ {
			if depth > maxDeltaDepth {
				return fmt.Errorf("the chain of deltas at offset %d has a cycle", start)
			}

			base := delta.OffsetReference
			if delta.Type == plumbing.REFDeltaObject {
				base, err = index.FindOffset(delta.Reference)
				if err != nil {
					return err
				}
			}
			delta = deltas[base]
		}
	}
	return nil
}

// A treeSize describes the list of all paths below a tree. Its numbers cannot overflow.
type treeSize struct{ entries, pathBytes float64 }

// checkTrees rejects a tree whose list of paths is larger than limit. A few trees that each name
// the next one twice describe billions of files.
func checkTrees(s *filesystem.Storage, limit int64) error {
	trees, err := s.IterEncodedObjects(plumbing.TreeObject)
	if err != nil {
		return err
	}

	known := map[plumbing.Hash]treeSize{}
	return trees.ForEach(func(tree plumbing.EncodedObject) error {
		size := measureTree(s, tree.Hash(), known)
		if size.entries*bytesPerEntry+size.pathBytes > float64(limit) {
			return fmt.Errorf("tree %s has %.6g files and directories, which is too many for this pack file",
				tree.Hash(), size.entries)
		}
		return nil
	})
}

func measureTree(s *filesystem.Storage, hash plumbing.Hash, known map[plumbing.Hash]treeSize) treeSize {
	size, ok := known[hash]
	if ok {
		return size
	}

	if tree, err := object.GetTree(s, hash); err == nil { // the checkout reports an invalid tree that it needs
		for _, entry := range tree.Entries {
			var below treeSize
			if entry.Mode == filemode.Dir {
				below = measureTree(s, entry.Hash, known)
			}
			size.entries += 1 + below.entries
			size.pathBytes += float64(len(entry.Name)+1)*(1+below.entries) + below.pathBytes
		}
	}

	known[hash] = size
	return size
}

// Package atomicfile replaces the content of a file by writing a temporary file and renaming it.
//
// Invariant: the file has its old or its new content, even if the disk is full or the process dies.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/divvy-collector/divvy/base/vfs"
)

// Write replaces the content of a file, and creates its directory if necessary. The new content
// survives a power cut. Only the owner can read it. The content may be given in consecutive chunks.
func Write(disk vfs.FS, name string, content ...[]byte) error {
	f, err := Create(disk, name, content...)
	if err != nil {
		return err
	}
	return f.Close()
}

// Create is like Write, and returns the file open for further writes.
func Create(disk vfs.FS, name string, content ...[]byte) (vfs.File, error) {
	if err := disk.MkdirAll(path.Dir(name)); err != nil {
		return nil, err
	}

	f, err := replaceFile(disk, name, content, vfs.File.Sync)
	if err != nil {
		return nil, err
	}

	if err := disk.SyncDir(path.Dir(name)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// WriteUnsynced replaces a file in an existing directory without waiting for the disk. A power cut
// may leave the file empty.
func WriteUnsynced(disk vfs.FS, name string, content ...[]byte) error {
	f, err := replaceFile(disk, name, content, func(vfs.File) error { return nil })
	if err != nil {
		return err
	}
	return f.Close()
}

func replaceFile(disk vfs.FS, name string, content [][]byte, sync func(vfs.File) error) (vfs.File, error) {
	temp := name + ".new"
	if err := disk.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := disk.Create(temp, true)
	if err != nil {
		return nil, err
	}

	err = writeChunks(f, content)
	if err == nil {
		err = sync(f)
	}
	if err == nil {
		err = disk.Rename(temp, name)
	}
	if err != nil {
		// The first error is the cause.
		_ = f.Close()
		_ = disk.Remove(temp)
		return nil, err
	}
	return f, nil
}

func writeChunks(f vfs.File, chunks [][]byte) error {
	var offset int64
	for _, chunk := range chunks {
		if len(chunk) == 0 {
			continue
		}
		if _, err := f.WriteAt(chunk, offset); err != nil {
			return err
		}
		offset += int64(len(chunk))
	}
	return nil
}

// Edit replaces the content of a user's file. It keeps the permissions, follows a symbolic link,
// and overwrites no other file.
func Edit(name string, content []byte) error {
	target, err := filepath.EvalSymlinks(name)
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}

	temp, err := os.CreateTemp(filepath.Dir(target), ".divvy-*")
	if err != nil {
		return err
	}

	_, err = temp.Write(content)
	err = errors.Join(err, temp.Chmod(info.Mode().Perm()), temp.Sync(), temp.Close())
	if err == nil {
		err = os.Rename(temp.Name(), target)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp.Name()))
	}
	return nil
}

// Read returns the content of a file.
func Read(disk vfs.FS, name string) ([]byte, error) {
	f, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > maxFileBytes {
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", name, size, maxFileBytes)
	}
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}

const maxFileBytes = 1 << 30

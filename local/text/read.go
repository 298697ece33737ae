package text

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// maxFileSize bounds what ReadFile takes. A path may be that of a log or a device.
const maxFileSize = 64 << 20

// ReadFile returns the bytes of a file, which Decode is for. It refuses what has no
// end, or would be waited for: a pipe, a device, a file of more than 64 MiB.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("it is a directory")
	case !info.Mode().IsRegular():
		return nil, errors.New("it is a pipe, a socket or a device, not a file")
	case info.Size() > maxFileSize:
		return nil, errTooLarge
	}
	return ReadStream(path)
}

var errTooLarge = fmt.Errorf("it is larger than the limit of %d MiB", maxFileSize>>20)

// ReadStream is like ReadFile, but also reads pipes and devices.
func ReadStream(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err == nil && len(content) > maxFileSize {
		return nil, errTooLarge
	}
	return content, err
}

// NameFile returns an error of ReadFile or ReadStream with the path, unless it has that already.
func NameFile(path string, err error) error {
	if _, named := errors.AsType[*fs.PathError](err); named {
		return err
	}
	return &fs.PathError{Op: "read", Path: path, Err: err}
}

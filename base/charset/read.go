package charset

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// maxFileSize limits reads, in case a path names a log file or a device.
const maxFileSize = 64 << 20

// ReadFile returns the Text of a file. It rejects pipes and devices, which may block or never end,
// and files larger than 64 MiB.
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
	content, err := ReadBytes(path)
	return Text(content), err
}

// ReadBytes is like ReadStream, but returns the content as it is stored.
func ReadBytes(path string) ([]byte, error) {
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

// NameFile adds the path to an error from ReadFile or ReadStream, unless the error already contains
// it.
func NameFile(path string, err error) error {
	if _, named := errors.AsType[*fs.PathError](err); named {
		return err
	}
	return &fs.PathError{Op: "read", Path: path, Err: err}
}

// ReadSecret returns the token or password in a file, without surrounding space.
func ReadSecret(path string) (string, error) {
	content, err := ReadStream(path)
	return strings.TrimSpace(string(content)), err
}

package configfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/base/charset"
)

// ReadSources returns the configuration at path by file name: the file itself,
// or every *.alloy file of the directory, without descending. A file that is a
// symbolic link is followed, as mounted configuration maps need.
func ReadSources(path string) (map[string][]byte, error) {
	stat, err := StatSource(path)
	if err != nil {
		return nil, err
	}
	if !stat.IsDir() {
		return readFiles([]string{path})
	}

	names, err := filepath.Glob(filepath.Join(EscapeGlob(path), "*.alloy"))
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", path, err)
	}
	if len(names) == 0 {
		return nil, fmt.Errorf(
			"no configuration in %s: the directory has no *.alloy file (sub-directories are not searched)", path)
	}
	return readFiles(names)
}

// StatSource is os.Stat with errors that refer to the configuration.
func StatSource(path string) (fs.FileInfo, error) {
	stat, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no configuration at %s: there is no such file or directory", path)
	}
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return stat, nil
}

// readFiles returns the content of each named file that is not a directory. All
// files that cannot be read are reported, not just the first.
func readFiles(names []string) (map[string][]byte, error) {
	sources := make(map[string][]byte, len(names))
	var errs []error
	for _, name := range names {
		if stat, err := os.Stat(name); err == nil && stat.IsDir() {
			continue
		}

		content, err := charset.ReadBytes(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("read configuration: %w", charset.NameFile(name, err)))
			continue
		}

		// UTF-8 keeps its byte-order mark, which the parser skips, so that the hash is that of sha256sum.
		if !utf8.Valid(content) {
			content = charset.Text(content)
		}
		sources[name] = content
	}
	return sources, errors.Join(errs...)
}

// EscapeGlob returns a pattern that matches dir literally.
func EscapeGlob(dir string) string {
	var out []byte
	for _, c := range []byte(dir) {
		switch c {
		case '*', '?', '[', '\\':
			out = append(out, '\\')
		}
		out = append(out, c)
	}
	return string(out)
}

// Dir returns the directory of the configuration at path.
func Dir(path string) string {
	if stat, err := os.Stat(path); err == nil && stat.IsDir() {
		return path
	}
	return filepath.Dir(path)
}

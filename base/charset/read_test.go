package charset

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Devices, directories and oversized files are rejected without being opened.
func TestReadFileAcceptsOnlyRegularFiles(t *testing.T) {
	f := func(path, reason string) {
		t.Helper()
		_, err := ReadFile(path)
		if (reason == "" && err != nil) || (reason != "" && (err == nil || !strings.Contains(err.Error(), reason))) {
			t.Errorf("%s gives %v; want %q", path, err, reason)
		}
	}
	dir := t.TempDir()
	small, large := filepath.Join(dir, "small"), filepath.Join(dir, "large")
	for path, size := range map[string]int64{small: 1, large: maxFileSize + 1} {
		file, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := file.Truncate(size); err != nil {
			t.Fatal(err)
		}
		_ = file.Close()
	}
	f(small, "")
	f(large, "larger than the limit of 64 MiB")
	f(dir, "it is a directory")
	f(os.DevNull, "not a file")
	f(filepath.Join(dir, "none"), "no such file")
}

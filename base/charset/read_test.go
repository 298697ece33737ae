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

func TestSecretsAreReadAsAnEditorShowsThem(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSecret(path); got != want || err != nil {
			t.Errorf("%q is read as %q, %v; want %q", content, got, err, want)
		}
	}
	f("é\n", "é")
	f("\xef\xbb\xbfé\r\n", "é")
	f("\xff\xfe\xe9\x00\r\x00\n\x00", "é")
	f("\xfe\xff\x00\xe9\x00\n", "é")
	f("\xff\xfe", "")
	f("", "")
	f("a", "a")
	f("Z\xfcrich", "Z\xfcrich")
}

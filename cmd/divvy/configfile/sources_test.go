package configfile

import (
	"os"
	"path/filepath"
	"testing"
)

// UTF-8 stays as it is stored, because users compare the hash with that of sha256sum.
func TestOnlyUTF16IsConverted(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "a.alloy")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if sources, err := ReadSources(path); err != nil || string(sources[path]) != want {
			t.Errorf("%q is read as %q, %v; want %q", content, sources[path], err, want)
		}
	}
	f("\xff\xfea\x00{\x00}\x00", "a{}")
	f("\ufeffa{}", "\ufeffa{}")
}

package deliver

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

// The content is that of a file of 0.6.0.
func TestReleasedSentMarkIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sent.v1")
	if err := os.WriteFile(path, []byte("1799406000123"), 0o600); err != nil {
		t.Fatal(err)
	}

	var m sentMark
	m.load(vfs.OS(), filepath.Join(filepath.Dir(path), sentFile), true)
	if sent, repeated := m.read(); sent != 1799406000123 || repeated != sent {
		t.Errorf("sent up to %d and repeated up to %d; want the time of the file", sent, repeated)
	}
}

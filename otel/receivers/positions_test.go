package receivers

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
)

func loadPositions(dir string) *Positions {
	p := NewPositions(dir)
	p.load(zap.NewNop())
	return p
}

func TestPositionsOfVersion1Open(t *testing.T) {
	p := loadPositions("testdata/positions-1")
	if got := string(p.get("lastReadCursor")); got != "s=1;i=2" {
		t.Errorf("got the cursor %q", got)
	}
	if got := p.get(offsetsKey); got == nil || len(got) > 0 {
		t.Errorf("got the offsets %#v; want an empty value", got)
	}
}

func TestDamagedCopyOfPositionsIsReplacedByTheOther(t *testing.T) {
	dir := t.TempDir()
	p := loadPositions(dir)
	if err := errors.Join(p.set("key", []byte("the synced value"), noMirror), p.set("key", []byte("latest"), noMirror)); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]string{latestFile: "the synced value", syncedFile: "latest"} {
		name = filepath.Join(dir, name)
		intact, _ := os.ReadFile(name)
		for i := range len(p.stored.encode()) {
			flipped := bytes.Clone(intact)
			flipped[i] ^= 1
			for _, content := range [][]byte{flipped, intact[:i], intact} {
				if err := os.WriteFile(name, content, 0o600); err != nil {
					t.Fatal(err)
				}
				got := string(loadPositions(dir).get("key"))
				if got != want && got != "latest" {
					t.Fatalf("%s with damage at byte %d: got %q", name, i, got)
				}
			}
		}
	}
}

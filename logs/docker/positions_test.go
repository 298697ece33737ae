package docker

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

func writeFile(t *testing.T, disk *vfs.Mem, name, text string) {
	t.Helper()
	if err := disk.MkdirAll("dir"); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Create(name, true)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

const alloyPositions = `positions:
  ? path: cursor-abc
    labels: '{__meta_docker_container_id="abc", job="web"}'
  : "1767225600"
  ? path: cursor-abc
    labels: '{job="old"}'
  : "1767225000"
  ? path: /var/log/syslog
    labels: '{}'
  : "17"
`

// getPosition returns how far a container was read.
func getPosition(p *positionFile, id string) position {
	got, _ := p.Get(id)
	return got
}

func TestAlloyPositionsAreImportedOnce(t *testing.T) {
	disk := vfs.NewMem()
	writeFile(t, disk, "dir/positions.yml", alloyPositions)
	p, err := openPositions(disk, "dir")
	if err != nil {
		t.Fatal(err)
	}
	want := position{From: 1767225600e9}
	if got := getPosition(p, "abc"); got != want || p.Len() != 1 {
		t.Errorf("got %v of %d; want %v", got, p.Len(), want)
	}
	later := position{From: 1767225700e9, Streams: [numStreams]streamPosition{{Time: 1767225703e9, Lines: 2}}}
	if err := p.Put("abc", later); err != nil {
		t.Fatal(err)
	}
	if p, err = openPositions(disk.Crash(), "dir"); err != nil || getPosition(p, "abc") != later {
		t.Errorf("after a restart: %v, %v", getPosition(p, "abc"), err)
	}
}

func TestInvalidAlloyPositionsAreReported(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		disk := vfs.NewMem()
		writeFile(t, disk, "dir/positions.yml", text)
		if _, err := openPositions(disk, "dir"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	f("positions: [", "repair dir/positions.yml")
	f("positions:\n  ? path: cursor-a\n    labels: ''\n  : \"soon\"\n", `"soon" of cursor-a is not a time`)
}

// Files of earlier builds stay readable.
func TestPositionFilesOfEarlierBuildsAreRead(t *testing.T) {
	slot, err := hex.DecodeString("d275738a030000000000faed51728618005ecaa0527286180200000000ca94295272861801000000616263")
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMem()
	writeFile(t, disk, "dir/positions", string(slot)+strings.Repeat("\x00", 128-len(slot)))
	p, err := openPositions(disk, "dir")
	if err != nil {
		t.Fatal(err)
	}
	want := position{From: 1767225600e9, Streams: [numStreams]streamPosition{{Time: 1767225603e9, Lines: 2}, {Time: 1767225601e9, Lines: 1}}}
	if got := getPosition(p, "abc"); got != want {
		t.Errorf("got %v; want %v", got, want)
	}
}

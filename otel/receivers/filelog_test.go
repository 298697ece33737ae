package receivers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/filematch"
)

func TestBrokenLinkIsUnreadable(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "0.log")
	if err := os.Symlink(filepath.Join(dir, "unmounted"), link); err != nil {
		t.Fatal(err)
	}

	var r fileReceiver
	r.files.Targets = append(r.files.Targets, labels.FromStrings(filematch.Path, dir+"/*.log"))
	if got := r.listUnreadable(); !strings.Contains(got[link], "unmounted") {
		t.Errorf("got %q", got)
	}
}

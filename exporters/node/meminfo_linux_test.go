package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAllMeminfoFieldsAreExported(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "meminfo"), []byte("MemTotal:       2 kB\nActive(anon):   1 kB\nBrandNew:  3 kB\nHugePages_Total:       5\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	got := gatherFamilies(t, newTestNode(t, Settings{Collectors: []string{"meminfo"}, Flags: map[string][]string{"path.procfs": {dir}}}), time.Minute)
	for name, want := range map[string]float64{
		"node_memory_MemTotal_bytes": 2048, "node_memory_Active_anon_bytes": 1024, "node_memory_BrandNew_bytes": 3072, "node_memory_HugePages_Total": 5,
	} {
		if f := got[name]; f == nil || f.GetMetric()[0].GetGauge().GetValue() != want {
			t.Errorf("%s: %v; want %v", name, f, want)
		}
	}
}

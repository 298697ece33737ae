package node

import (
	"bytes"
	"log/slog"
	"os"
	"runtime"
	"testing"
	"testing/fstest"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// gatherFromFiles runs one collector on a directory that stands for /proc and /sys.
func gatherFromFiles(t *testing.T, name string, flags map[string][]string, files map[string]string) map[string]*dto.MetricFamily {
	t.Helper()
	tree := fstest.MapFS{}
	for path, text := range files {
		tree[path] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}

	flags["path.procfs"] = []string{dir}
	flags["path.sysfs"] = []string{dir}
	return gatherFamilies(t, newTestNode(t, Settings{Collectors: []string{name}, Flags: flags}), time.Minute)
}

func hasSucceeded(families map[string]*dto.MetricFamily) bool {
	return families["node_scrape_collector_success"].GetMetric()[0].GetGauge().GetValue() == 1
}

func TestAllNetstatFieldsCanBeSelected(t *testing.T) {
	flags := map[string][]string{"collector.netstat.fields": {"^(MPTcpExt|Tcp|Icmp6)_"}}
	files := map[string]string{
		"net/netstat": "TcpExt: Other\nTcpExt: 1\nMPTcpExt: AddAddr BrandNew\nMPTcpExt: 2 3\n",
		"net/snmp":    "Tcp: MaxConn\nTcp: -1\n",
		"net/snmp6":   "Ip6InOctets   \t4\nIcmp6OutType136 \t5\n",
	}
	want := map[string]float64{"MPTcpExt_AddAddr": 2, "MPTcpExt_BrandNew": 3, "Tcp_MaxConn": -1, "Icmp6_OutType136": 5}

	got := gatherFromFiles(t, "netstat", flags, files)
	for name, value := range want {
		if f := got["node_netstat_"+name]; f == nil || f.GetMetric()[0].GetUntyped().GetValue() != value {
			t.Errorf("%s: %v; want %v", name, f, value)
		}
	}
	if len(got) != len(want)+2 { // with the duration and the success
		t.Errorf("got other fields too: %v", got)
	}

	delete(files, "net/snmp6")
	if !hasSucceeded(gatherFromFiles(t, "netstat", flags, files)) {
		t.Error("the collector fails without IPv6")
	}
	files["net/snmp"] = "Tcp: MaxConn\n"
	if hasSucceeded(gatherFromFiles(t, "netstat", flags, files)) {
		t.Error("a table without values is accepted")
	}
}

func TestEdacSucceedsWithoutMemoryControllers(t *testing.T) {
	if !hasSucceeded(gatherFromFiles(t, "edac", map[string][]string{}, nil)) {
		t.Error("the collector fails")
	}
	if hasSucceeded(gatherFromFiles(t, "edac", map[string][]string{}, map[string]string{"devices/system/edac/mc/mc0/ce_count": "x"})) {
		t.Error("an unreadable controller is accepted")
	}
}

func TestCPUInfoIncludesTheFrequency(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("the format of cpuinfo depends on the architecture")
	}
	got := gatherFromFiles(t, "cpu", map[string][]string{"collector.cpu.info": {"true"}}, map[string]string{
		"cpuinfo":                        "processor\t: 0\ncpu MHz\t: 2500.000\n",
		"devices/system/cpu/cpu0/online": "1\n",
		"stat":                           "cpu0 1 0 0 0 0 0 0 0 0 0\n",
	})
	if f := got["node_cpu_frequency_hertz"]; f == nil || f.GetMetric()[0].GetGauge().GetValue() != 2.5e9 {
		t.Errorf("got %v; want 2.5e9", f)
	}
}

func TestNVMeStartsWithoutAWarning(t *testing.T) {
	var log bytes.Buffer
	if _, err := New(Settings{Collectors: []string{"nvme"}}, slog.New(slog.NewTextHandler(&log, nil))); err != nil || log.Len() > 0 {
		t.Errorf("error %v, log %q", err, &log)
	}
}

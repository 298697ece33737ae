package cadvisor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A labeledContainer is the process of the test.
type labeledContainer struct {
	container.ContainerHandler
	labels map[string]string
}

func (c labeledContainer) GetContainerLabels() map[string]string { return c.labels }

func (labeledContainer) GetStats() (*v1.ContainerStats, error) { return new(v1.ContainerStats), nil }

func (labeledContainer) ListProcesses(container.ListType) ([]int, error) {
	return []int{os.Getpid()}, nil
}

func collectApplication(t testing.TB, name, file string) (map[string][]v1.MetricVal, error) {
	h := addApplicationMetrics(labeledContainer{labels: map[string]string{"io.cadvisor.metric." + name: file}}, "/")
	stats, err := h.GetStats()
	return stats.CustomMetrics, err
}

func writeCollectorConfig(t testing.TB, url, metrics string) string {
	file := filepath.Join(t.TempDir(), "collector.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"endpoint": %q, "metrics_config": [%s]}`, url, metrics), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAContainerCannotHarmTheCollector(t *testing.T) {
	server := fuzztest.StartServer(t, fuzztest.Route{Pattern: "/large", Body: strings.Repeat("x", maxApplicationBytes+1)}, fuzztest.Route{Pattern: "/", Body: "users 7"})
	for path, want := range map[string]string{"/": "index out of range", "/large": "too large"} {
		file := writeCollectorConfig(t, server.URL+path, `{"name": "users", "data_type": "float", "regex": "users"}`)
		if _, err := collectApplication(t, "app", file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{pipe, "/dev/zero"} {
		if metrics, _ := collectApplication(t, "app", file); len(metrics) > 0 {
			t.Errorf("%s gives %v", file, metrics)
		}
	}
}

func FuzzApplicationResponse(f *testing.F) {
	const page = "# TYPE users gauge\nusers{zone=\"a\"} 7\n"
	server := fuzztest.StartServer(f, fuzztest.Route{Pattern: "/", Body: page})
	files := map[string]string{
		"prometheus": writeCollectorConfig(f, server.URL, ""),
		"app":        writeCollectorConfig(f, server.URL, `{"name": "users", "data_type": "float", "regex": "} (.*)"}`),
	}
	for name, file := range files {
		if metrics, err := collectApplication(f, name, file); len(metrics["users"]) != 1 || metrics["users"][0].FloatValue != 7 {
			f.Fatalf("%s: got %v, %v", name, metrics, err)
		}
	}
	f.Add([]byte(page))
	f.Fuzz(func(t *testing.T, body []byte) {
		defer server.Replace(0, body)()
		for name, file := range files {
			fuzztest.CheckAllocation(t, len(body), func() { collectApplication(t, name, file) })
		}
	})
}

package pipeline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestRecursiveAndOversizedConfigurationsAreRejected(t *testing.T) {
	dir := t.TempDir()
	imports := func(label, file string) string {
		return fmt.Sprintf("import.file %q {\nfilename = %q\n}\n", label, filepath.Join(dir, file))
	}
	for file, text := range map[string]string{
		"a":    imports("b", "b") + imports("again", "b"),
		"b":    imports("a", "a") + imports("again", "a"),
		"self": "declare \"x\" {\n" + imports("s", "self") + "s.x \"one\" {}\ns.x \"two\" {}\n}\n",
		"huge": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(filepath.Join(dir, "huge"), 1<<30); err != nil {
		t.Fatal(err)
	}
	f := func(config, want string) {
		t.Helper()
		p, stop := startPipeline(t, Config{}, "")
		defer stop()
		if err := p.Load(mainSource(config)); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 3000 {
			t.Errorf("%.60q: got %.3100v; want %q", config, err, want)
		}
	}
	f(imports("a", "a"), fmt.Sprintf("the imports form a cycle: %[1]s/a -> %[1]s/b -> %[1]s/a", dir))
	f(imports("s", "self")+"s.x \"top\" {}\n", "nested more than 64 levels")
	f(imports("h", "huge"), "huge: it is larger than the limit")
	for _, bracket := range []string{"[", "(", "{a="} {
		f("a = "+strings.Repeat(bracket, 1_000_000), "brackets are open")
	}
	for _, operator := range []string{"!", "1+", "a.", "a[0]+"} {
		f("a = "+strings.Repeat(operator, 200_000)+"1", "operators")
	}
	f(strings.Repeat("$ ? ", 1_000_000), "illegal characters")
}

func TestRejectionsForMemoryShowInHealthAndMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var account *memory.Account
		kind := component.Of[struct{}, component.None]("test.hungry", func(env component.Env, _ struct{}) (component.Instance[struct{}], error) {
			account = env.Memory
			return &fakeInstance[struct{}]{rec: newRecorder(), env: env}, nil
		})
		registry := prometheus.NewRegistry()
		p, stop := startPipeline(t, Config{
			Kinds: []component.Kind{kind}, Env: component.Env{Registry: registry},
			Memory: memory.NewBudget(memory.Config{Limit: 1 << 20, Heap: &memorytest.Heap{}}),
		}, `test.hungry "a" {}`)
		defer stop()
		synctest.Wait()
		_ = account.AdmitSeries(2 << 20)
		if h := p.Components()[0].Health; h.State != component.Unhealthy || !strings.HasPrefix(h.Message, "new series are rejected: not enough memory") {
			t.Errorf("the health is %+v", h)
		}
		want := `# HELP divvy_memory_rejections_total Requests, scrapes and new series that were rejected for lack of memory.
# TYPE divvy_memory_rejections_total counter
divvy_memory_rejections_total{component_id="test.hungry.a",component_path="/",kind="series"} 1
`
		if err := testutil.GatherAndCompare(registry, strings.NewReader(want), "divvy_memory_rejections_total"); err != nil {
			t.Error(err)
		}
		time.Sleep(3 * time.Minute)
		if p.Components()[0].Health.State != component.Healthy {
			t.Errorf("the health stays %+v", p.Components()[0].Health)
		}
	})
}

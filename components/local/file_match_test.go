package local

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestFileMatchExportsFilesAsTheyCome(t *testing.T) {
	dir := t.TempDir()
	build := func(env component.Env, a fileMatchArguments) (component.Instance[fileMatchArguments], error) {
		return newFileMatch(env, a, nil)
	}
	r := componenttest.Start(t, build, "path_targets = [{__path__ = \""+dir+"/**/*.log\", job = \"x\"}]\nsync_period = \"1h\"", nil)
	componenttest.AwaitExport(r, func(x adapter.TargetsExport) bool { return len(x.Targets) == 0 })
	path := filepath.Join(dir, "sub", "a.log")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	want := args.FromMap(map[string]string{"__path__": path, "job": "x"})
	componenttest.AwaitExport(r, func(x adapter.TargetsExport) bool { return len(x.Targets) == 1 && x.Targets[0] == want })
}

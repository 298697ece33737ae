package pipeline

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A storingInstance writes its value to its directory when it stops, and reports the one that it has found there.
type storingInstance struct {
	env   component.Env
	value string
	found *sync.Map // by ID
}

func (s *storingInstance) Update(textValue) error { return errors.New("rejected") }

func (s *storingInstance) Run(ctx context.Context) error {
	content, _ := os.ReadFile(filepath.Join(s.env.Dir, "state"))
	s.found.Store(s.env.ID, string(content))

	<-ctx.Done()
	time.Sleep(time.Second)
	s.found.Delete(s.env.ID)
	return errors.Join(os.MkdirAll(s.env.Dir, 0o700), os.WriteFile(filepath.Join(s.env.Dir, "state"), []byte(s.value), 0o600))
}

// MatchStored treats the value of a writer as its tenant.
func (s *storingInstance) MatchStored(string) account.Match {
	if s.value == "foreign" {
		return account.Foreign
	}
	return account.Same
}

func newStoringConfig(dir string, found *sync.Map) Config {
	build := func(env component.Env, a textValue) (component.Instance[textValue], error) {
		return &storingInstance{env, a.Value, found}, nil
	}
	return Config{Env: component.Env{Dir: dir}, Kinds: []component.Kind{
		component.Of[textValue, component.None]("test.read", build).As(accounting.RoleSource, component.StoresPositions),
		component.Of[textValue, component.None]("test.write", build).As(accounting.RoleWriter, component.StoresQueue),
	}}
}

func expectFound(t *testing.T, found *sync.Map, want map[string]string) {
	t.Helper()
	synctest.Wait()

	got := map[string]string{}
	for id, value := range found.Range {
		if value != "" {
			got[id.(string)] = value.(string)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestDirectoryGoesToTheEvidentSuccessor(t *testing.T) {
	f := func(before, after string, want map[string]string) {
		t.Helper()
		for _, restarts := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				var found sync.Map
				cfg := newStoringConfig(t.TempDir(), &found)
				p, stop := startPipeline(t, cfg, before)
				synctest.Wait()

				if restarts {
					_ = stop()
					_, stop = startPipeline(t, cfg, after)
				} else if err := p.Load(map[string][]byte{"a": []byte(after)}); err != nil {
					t.Error(err)
				}
				expectFound(t, &found, want)
				_ = stop()
			})
		}
	}

	read := func(label, value string) string { return `test.read "` + label + `" { value = "` + value + "\" }\n" }
	const module = "declare \"m\" {\n argument \"v\" { }\n test.read \"a\" { value = argument.v.value }\n}\n"
	loop := func(label, item string) string {
		return `foreach "` + label + "\" {\n collection = [\"" + item + "\"]\n var = \"v\"\n template {\n" + read("a", "1") + "}\n}"
	}

	f(read("a", "1"), read("x", "2"), map[string]string{"test.read.x": "1"})
	f(read("a", "1")+read("b", "2"), read("x", "2")+read("y", "1"), map[string]string{"test.read.x": "2", "test.read.y": "1"})
	f(read("a", "1"), read("x", "1")+read("y", "1"), nil)
	f(read("a", "1"), `test.write "x" { value = "1" }`, nil)
	f(`test.write "a" { value = "1" }`, `test.write "x" { value = "1" }`, map[string]string{"test.write.x": "1"})
	f(`test.write "a" { value = "1" }`, `test.write "x" { value = "foreign" }`, nil)
	f(read("a", "1"), module+`m "x" { v = "1" }`, map[string]string{"m.x/test.read.a": "1"})
	f(module+"m \"a\" { v = \"1\" }\nm \"b\" { v = \"2\" }", module+"m \"x\" { v = \"2\" }\nm \"y\" { v = \"1\" }",
		map[string]string{"m.x/test.read.a": "2", "m.y/test.read.a": "1"})
	f(loop("a", "red"), loop("x", "red"), map[string]string{"foreach.x/foreach_red_1/test.read.a": "1"})
	f(loop("a", "red"), loop("a", "blue"), nil)
}

func TestRolledBackRenameMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var found sync.Map
		cfg := newStoringConfig(t.TempDir(), &found)
		const before = "test.read \"a\" { value = \"1\" }\ntest.write \"w\" { value = \"2\" }"
		p, stop := startPipeline(t, cfg, before)

		if p.Load(map[string][]byte{"a": []byte("test.read \"x\" { value = \"1\" }\ntest.write \"w\" { value = \"3\" }")}) == nil {
			t.Error("the load has succeeded")
		}
		_ = stop()

		_, stop = startPipeline(t, cfg, before)
		expectFound(t, &found, map[string]string{"test.read.a": "1", "test.write.w": "2"})
		_ = stop()
	})
}

func TestRenameAtTheFirstStartNeedsOnlyTheDirectories(t *testing.T) {
	f := func(register string) {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			_ = os.MkdirAll(filepath.Join(dir, "m.a/test.read.a"), 0o700)
			_ = os.WriteFile(filepath.Join(dir, "m.a/test.read.a/state"), []byte("1"), 0o600)
			if register != "" {
				_ = os.WriteFile(filepath.Join(dir, "components.v1"), []byte(register), 0o600)
			}

			var found sync.Map
			_, stop := startPipeline(t, newStoringConfig(dir, &found), `test.read "x" { value = "2" }`)
			expectFound(t, &found, map[string]string{"test.read.x": "1"})
			_ = stop()
		})
	}

	f("") // as 0.6.0 leaves it
	f(`{"m.a/test.re`)
	f(`{"m.a/test.read.a":{"inputs":[3606457543],"whole":3606457543}}`) // the first version of the format
}

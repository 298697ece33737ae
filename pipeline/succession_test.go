package pipeline

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/rename"
)

// A storingInstance writes its value to its directory when it stops, and reports the one that it has found there.
type storingInstance struct {
	env   component.Env
	value string
	found *sync.Map // by ID
}

func (s *storingInstance) Update(a textValue) error {
	if a.Value == "3" {
		return errors.New("rejected")
	}

	s.found.Store(s.env.ID, "updated "+s.value)
	return nil
}

func (s *storingInstance) save() error {
	return errors.Join(os.MkdirAll(s.env.Dir, 0o700), os.WriteFile(filepath.Join(s.env.Dir, "state"), []byte(s.value), 0o600))
}

func (s *storingInstance) Run(ctx context.Context) error {
	content, _ := os.ReadFile(filepath.Join(s.env.Dir, "state"))
	s.found.Store(s.env.ID, string(content))
	if strings.HasPrefix(s.env.ID, "test.write") {
		_ = s.save() // a writer stores its account at once
	}

	<-ctx.Done()
	time.Sleep(time.Second)
	s.found.Delete(s.env.ID)
	return s.save()
}

// MatchStored treats the value of a writer as its tenant.
func (s *storingInstance) MatchStored(dir string) account.Match {
	switch tenant, _ := os.ReadFile(filepath.Join(dir, "state")); {
	case string(tenant) == s.value:
		return account.Same
	case s.value == "login":
		return account.NewLogin
	}
	return account.Foreign
}

func newStoringConfig(dir string, found *sync.Map) Config {
	build := func(env component.Env, a textValue) (component.Instance[textValue], error) {
		env.Registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "items_total"}))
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
	f(read("a", "/a.log")+read("b", "/b.log"), read("x", "/b*.log")+read("y", "/a*.log"),
		map[string]string{"test.read.x": "/b.log", "test.read.y": "/a.log"})
	f(read("a", "1"), read("x", "1")+read("y", "1"), nil)
	f(read("a", "1"), `test.write "x" { value = "1" }`, nil)
	f(`test.write "a" { value = "1" }`, `test.write "x" { value = "1" }`, map[string]string{"test.write.x": "1"})
	f(`test.write "a" { value = "1" }`, `test.write "x" { value = "foreign" }`, nil)
	f(read("a", "1"), module+`m "x" { v = "1" }`, map[string]string{"m.x/test.read.a": "1"})
	f(module+"m \"a\" { v = \"1\" }\nm \"b\" { v = \"2\" }", module+"m \"x\" { v = \"2\" }\nm \"y\" { v = \"1\" }",
		map[string]string{"m.x/test.read.a": "2", "m.y/test.read.a": "1"})
	f(loop("a", "red"), loop("x", "red"), map[string]string{"foreach.x/foreach_red_1/test.read.a": "1"})
	f(loop("a", "red"), loop("a", "blue"), nil)
	f(`test.write "a" { value = "1" }`, `test.write "x" { value = "login" }`, nil)

	// Names are swapped, shifted, and taken over.
	for _, kind := range []string{"test.read", "test.write"} {
		block := func(label, value string) string { return strings.Replace(read(label, value), "test.read", kind, 1) }
		before := block("x", "1") + block("y", "2")
		f(before, block("y", "1")+block("x", "2"), map[string]string{kind + ".y": "1", kind + ".x": "2"})
		f(before, block("y", "1")+block("z", "2"), map[string]string{kind + ".y": "1", kind + ".z": "2"})
		f(before, block("y", "1"), map[string]string{kind + ".y": "1"})
		f(block("x", "1"), block("x", "2")+block("z", "1"), map[string]string{kind + ".z": "1"})
	}
}

func TestChangeWithoutAnotherClaimantIsAnUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var found sync.Map
		const format = "test.write \"x\" { value = %q }\ntest.write \"y\" { value = %q }"
		p, stop := startPipeline(t, newStoringConfig(t.TempDir(), &found), fmt.Sprintf(format, "1", "2"))
		synctest.Wait()

		if err := p.Load(map[string][]byte{"a": fmt.Appendf(nil, format, "4", "5")}); err != nil {
			t.Error(err)
		}
		expectFound(t, &found, map[string]string{"test.write.x": "updated 1", "test.write.y": "updated 2"})
		_ = stop()
	})
}

func TestStartCompletesASwapThatACrashHasInterrupted(t *testing.T) {
	const format = "%[1]s \"x\" { value = %[2]q }\n%[1]s \"y\" { value = %[3]q }"

	for _, kind := range []string{"test.read", "test.write"} {
		x, y := kind+".x", kind+".y"
		for done := 1; done <= 4; done++ {
			synctest.Test(t, func(t *testing.T) {
				var found sync.Map
				cfg := newStoringConfig(t.TempDir(), &found)
				_, stop := startPipeline(t, cfg, fmt.Sprintf(format, kind, "1", "2"))
				synctest.Wait()
				_ = stop()

				r := rename.NewRegister(cfg.Env.Dir, nil)
				steps := []func() error{
					func() error { _, err := r.SetAside(x); return err },
					func() error { _, err := r.SetAside(y); return err },
					func() error { return r.Move(x+"_former", y) },
					func() error { return r.Move(y+"_former", x) },
				}
				for _, step := range steps[:done] {
					if err := step(); err != nil {
						t.Fatal(err)
					}
				}

				_, stop = startPipeline(t, cfg, fmt.Sprintf(format, kind, "2", "1"))
				expectFound(t, &found, map[string]string{x: "2", y: "1"})
				_ = stop()
			})
		}
	}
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

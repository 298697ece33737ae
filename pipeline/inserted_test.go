package pipeline

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// An insertableFilter records its call of NoteInserted.
type insertableFilter struct{ fakeInstance[sourceArguments] }

func (f *insertableFilter) NoteInserted() { f.rec.record("inserted %s", f.env.ID) }

func newFilterKind(rec *recorder) component.Kind {
	return component.Of[sourceArguments, receiverExports]("test.filter",
		func(env component.Env, args sourceArguments) (component.Instance[sourceArguments], error) {
			env.Export(receiverExports{receiver{rec}})
			return &insertableFilter{fakeInstance[sourceArguments]{rec: rec, env: env, args: args, check: acceptAll[sourceArguments]}}, nil
		})
}

func TestOnlyNewComponentsBehindRunningOnesAreInserted(t *testing.T) {
	const before = `
		test.source "old" { forward_to = [test.filter.old.receiver] }
		test.filter "old" { forward_to = [] }`
	const after = `
		test.source "old" { forward_to = [test.filter.first.receiver] }
		test.filter "first" { forward_to = [test.filter.second.receiver] }
		test.filter "second" { forward_to = [test.filter.old.receiver] }
		test.filter "old" { forward_to = [] }
		test.source "new" { forward_to = [test.filter.separate.receiver] }
		test.filter "separate" { forward_to = [] }`

	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		cfg := newTestConfig(rec, nil)
		cfg.Kinds = append(cfg.Kinds, newFilterKind(rec))
		p, stop := startPipeline(t, cfg, before)

		for range 2 {
			synctest.Wait()
			if err := p.Load(mainSource(after)); err != nil {
				t.Fatal(err)
			}
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}

		events := strings.Split(rec.drainEvents(), "\n")
		got := slices.DeleteFunc(events, func(event string) bool { return !strings.HasPrefix(event, "inserted ") })
		if want := []string{"inserted test.filter.first", "inserted test.filter.second"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}

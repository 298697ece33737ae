package cleanup

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A storage is a storage path with its Sweeper.
type storage struct {
	*Sweeper
	t      *testing.T
	claims Claims
}

func newStorage(t *testing.T) *storage {
	s := &storage{t: t, claims: Claims{}}
	s.Sweeper = New(Config{
		Dir: t.TempDir(),
		Kinds: map[string]Kind{
			"loki.write":            {Data: live.Logs},
			"loki.source.file":      {Data: live.Logs, Traits: component.StoresPositions},
			"otelcol.exporter.otlp": {Data: live.OpenTelemetry},
			"import.git":            {IsCache: true},
		},
		Log:  slog.New(slog.DiscardHandler),
		Lock: func(f func(Claims)) { f(s.claims) },
	})
	return s
}

func (s *storage) path(name string) string { return path.Join(s.cfg.Dir, name) }

func (s *storage) check(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *storage) addFile(name string) {
	s.check(os.MkdirAll(path.Dir(s.path(name)), 0o700), os.WriteFile(s.path(name), nil, 0o600))
}

// openQueue returns a queue with one delivered record, and the given undelivered items.
func (s *storage) openQueue(name string, items uint32) *queue.Queue {
	q, err := queue.Open(queue.Config{FS: vfs.OS(), Dir: s.path(name), SyncEvery: -1})
	s.check(err, q.Append(queue.Record{Items: 100, Payload: []byte("x")}))

	entry, _ := q.TryNext()
	q.Ack(entry.Seq)
	if items > 0 {
		s.check(q.Append(queue.Record{Items: items, Payload: []byte("x")}))
	}
	return q
}

func (s *storage) addQueue(name string, items uint32) { s.check(s.openQueue(name, items).Close()) }

func (s *storage) checkExist(want bool, names ...string) {
	s.t.Helper()
	for _, name := range names {
		if _, err := os.Lstat(s.path(name)); (err == nil) != want {
			s.t.Errorf("%s exists: %t", name, !want)
		}
	}
}

func TestAbandonedQueuesAreListedUntilTheirRemedyIsApplied(t *testing.T) {
	s := newStorage(t)
	f := func(want ...string) {
		t.Helper()
		s.sweep()

		var got []string
		for _, q := range s.Result().Abandoned {
			got = append(got, fmt.Sprintf("%s %d %s: %.16s", q.Component, q.Items, q.Unit, q.Remedy))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	s.claims.Add("loki.write.a", Writer, "new")
	s.claims.Add("waits.x", Whole)
	s.addQueue("waits.x/loki.write.a/k", 1)
	for _, key := range []string{"new", "o%2Ed"} {
		s.addQueue("loki.write.a/"+key, 1)
		s.addQueue("loki.write.a/"+key+".tenants/t", 2)
		s.addQueue("loki.write.a/"+key+"-from-7", 4)
		s.addFile("loki.write.a/" + key + ".guests/7 b.guest")
		s.addQueue("loki.write.a/tenants.v1/"+key, 8)
	}
	s.addQueue("module.m/otelcol.exporter.otlp.b/traces", 3)
	s.addQueue("foreach.f/foreach_a_1/loki.write.c/k", 5)
	s.addQueue("foreach.f/foreach_0_2.unassigned/loki.write.c/k", 6)
	s.check(os.Symlink("foreach_a_1", s.path("foreach.f/foreach_0_1")))
	f("foreach.f/foreach_0_2.unassigned/loki.write.c 6 lines: stop divvy and m",
		"foreach.f/foreach_a_1/loki.write.c 5 lines: restore the item",
		`loki.write.a 15 lines: set name = "o.d"`,
		"module.m/otelcol.exporter.otlp.b 3 items: restore the comp")

	s.claims.Add("foreach.f/foreach_a_1/loki.write.c", Writer, "k")
	s.claims.Add("module.m/otelcol.exporter.otlp.b", Whole)
	listed := s.Result().Abandoned
	for _, name := range slices.Concat(listed[0].Paths, listed[2].Paths) {
		s.check(os.RemoveAll(s.path(name)))
	}
	f()
}

func TestOnlyUnusedFilesWithoutDataExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStorage(t)
		s.claims.Add("loki.write.a", Writer, "used")
		s.claims.Add("loki.write.stops", Stopping)
		s.claims.Add("waits.x", Whole)
		s.claims.Add("import.git.runs", Writer, "new")

		keptFiles := []string{
			"foreach.kept/items.v1", "foreach.kept/foreach_a_1/loki.source.file.x/cursor", "import.git.runs/new/a",
			"loki.write.a/damaged/0000000000.damaged", "loki.write.a/full.tenants/of t.tenant",
			"loki.write.a/wal/00000000", "loki.write.a/unknown/README", "other.node/lock",
		}
		for _, name := range keptFiles {
			s.addFile(name)
		}
		for _, name := range []string{
			"loki.write.a/used", "loki.write.a/damaged", "loki.write.a/full", "loki.write.a/unknown",
			"loki.write.stops/k", "waits.x/loki.write.a/k", "other.node/loki.write.a/k",
		} {
			s.addQueue(name, 0)
			keptFiles = append(keptFiles, name+"/cursor")
		}
		s.addQueue("loki.write.a/full.tenants/t", 1)
		defer s.openQueue("loki.write.a/drains", 0).Close()

		s.addQueue("loki.write.a/old", 0)
		s.addFile("loki.write.a/old.guests/7 b.guest")
		s.addQueue("module.m/otelcol.exporter.otlp.b/traces", 0)
		s.addQueue("foreach.f/foreach_a_1/loki.write.c/k", 0)
		s.addFile("foreach.f/items.v1")
		s.check(os.Symlink("foreach_a_1", s.path("foreach.f/foreach_0_1")))
		s.addFile("import.git.g/1/a")
		s.addFile("import.git.runs/old/a")
		expiring := []string{"loki.write.a/old", "loki.write.a/old.guests", "module.m", "foreach.f/foreach_a_1", "import.git.g", "import.git.runs/old"}

		var sweeper sync.WaitGroup
		sweeper.Go(func() { s.Run(t.Context()) })
		t.Cleanup(sweeper.Wait) // a sweep creates lock files, and must end before the directory is removed

		time.Sleep(4 * time.Minute)
		s.checkExist(true, expiring...)
		time.Sleep(2 * time.Minute)
		s.checkExist(false, expiring...)
		time.Sleep(5 * time.Minute)
		s.checkExist(false, "foreach.f")

		s.checkExist(true, append(keptFiles, "loki.write.a/drains/cursor")...)
		if got := s.Result(); len(got.Abandoned) != 1 || !slices.Equal(got.Draining, []string{"loki.write.a"}) {
			t.Errorf("got %+v", got)
		}
	})
}

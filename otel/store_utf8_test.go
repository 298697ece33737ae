package otel

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/vfs"
)

func TestStoreSendsValidUTF8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), nil)
		defer g.stop()
		synctest.Wait()
		d := ptrace.NewTraces()
		list := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for _, name := range []string{"a", "b\xfc", "c"} {
			list.AppendEmpty().SetName(name)
		}
		if err := g.newInput().Traces(t.Context(), d); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got, want := g.delivered(), []string{"a", "b\uFFFD", "c"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}

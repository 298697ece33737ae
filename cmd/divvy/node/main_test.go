package node

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/standard"
	"github.com/divvy-collector/divvy/components"
)

// safeBuffer is a buffer that may be read while it is written.
type safeBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// waitTimeout limits each wait in a test. A passing test waits much less.
const waitTimeout = 30 * time.Second

// waitFor waits until cond holds.
func waitFor(t *testing.T, limit time.Duration, description string, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-ctx.Done():
			t.Fatalf("not within %s: %s", limit, description)
		case <-tick.C:
		}
	}
}

func testVariant() build.Variant { return standard.Variant(components.All()) }

func TestMain(m *testing.M) {
	standard.ConfigureLibraries()
	build.PublishVersion()
	goleak.VerifyTestMain(m)
}

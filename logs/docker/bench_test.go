package docker

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
)

// BenchmarkLine measures the cost of a 200-byte line from the response body to the sink, excluding
// the request.
func BenchmarkLine(b *testing.B) {
	c, err := dockerclient.New("unix:///none.sock", config.DefaultHTTPClientConfig)
	if err != nil {
		b.Fatal(err)
	}
	s := New(Config{Client: c, Next: logs.Fanout(nil), Log: slog.New(slog.DiscardHandler)})
	if s.positions, err = openPositions(vfs.NewMem(), "dir"); err != nil {
		b.Fatal(err)
	}
	f := s.newFollower("a", c, newProgress("x", position{}))
	f.target.Store(&targetsOf("a")[0])
	const block = 1000
	lines := strings.Repeat(encodeFrame(1, formatTimestamp(1e18)+strings.Repeat("x", 199)+"\n"), block)
	b.SetBytes(int64(len(lines)) / block)
	b.ReportAllocs()
	n, err := f.readLog(context.Background(), context.Background(), &repeatReader{text: lines, times: b.N/block + 1}, readOptions{})
	if err != nil || n < b.N {
		b.Errorf("%d lines: %v", n, err)
	}
}

// A repeatReader yields text the given number of times.
type repeatReader struct {
	text  string
	times int
	left  strings.Reader
}

func (r *repeatReader) Read(p []byte) (int, error) {
	if r.left.Len() == 0 && r.times > 0 {
		r.times--
		r.left.Reset(r.text)
	}
	return r.left.Read(p)
}

package discovery

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// A staticDiscoverer sends its groups once.
type staticDiscoverer []*targetgroup.Group

func (d staticDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	select {
	case up <- d:
	case <-ctx.Done():
	}
}

// A name without records is probably a typo.
func TestNamesWithoutRecordsAreLogged(t *testing.T) {
	var log bytes.Buffer
	f := &dnsDiscoverer{
		Discoverer: staticDiscoverer{{Source: "db.exmaple.com"}, {Source: "web.example.com", Targets: []model.LabelSet{{"__address__": "a:1"}}}},
		log:        slog.New(slog.NewTextHandler(&log, nil)), recordType: "A",
	}
	ctx, cancel := context.WithCancel(t.Context())
	up, done := make(chan []*targetgroup.Group), make(chan struct{})
	go func() { defer close(done); f.Run(ctx, up) }()
	if got := <-up; len(got) != 2 {
		t.Errorf("got %v", got)
	}
	cancel()
	<-done
	if !strings.Contains(log.String(), "db.exmaple.com has no A records") || strings.Contains(log.String(), "web") {
		t.Error(log.String())
	}
}

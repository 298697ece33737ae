package sdguard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/discovery/zookeeper"

	"github.com/divvy-collector/divvy/base/backoff"
)

// refreshFailed is the message by which package discovery recognises a failed attempt.
const refreshFailed = "Unable to refresh target groups"

// A lazyZooKeeper creates Prometheus' discoverer for Nerve or serversets only when it runs. That
// discoverer connects as soon as it is created, and cannot be created while a name does not resolve.
type lazyZooKeeper struct {
	config  sd.Config
	servers []string
	log     *slog.Logger
}

// newLazyZooKeeper returns nil for a configuration of another type of discovery.
func newLazyZooKeeper(config sd.Config, log *slog.Logger) *lazyZooKeeper {
	switch c := config.(type) {
	case *zookeeper.NerveSDConfig:
		return &lazyZooKeeper{config, c.Servers, log}
	case *zookeeper.ServersetSDConfig:
		return &lazyZooKeeper{config, c.Servers, log}
	}
	return nil
}

func (z *lazyZooKeeper) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	for retry := (backoff.Backoff{Min: time.Second, Max: 10 * time.Second}); ctx.Err() == nil; retry.Wait(ctx) {
		d, err := z.connect(ctx)
		if err == nil {
			d.Run(ctx, updates)
			return
		}

		if ctx.Err() == nil {
			z.log.Error(refreshFailed, "err", err)
		}
	}
}

func (z *lazyZooKeeper) connect(ctx context.Context) (sd.Discoverer, error) {
	// One server is enough, so that a single wrong address does not hide all targets.
	var errs []error
	isPlausible := func(address string) bool {
		err := checkZooKeeperPort(ctx, address)
		errs = append(errs, err)
		return err == nil
	}
	if !slices.ContainsFunc(zk.FormatServers(z.servers), isPlausible) && len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	d, err := z.config.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(failureHandler{z.log.Handler()})})
	if err != nil {
		return nil, fmt.Errorf("cannot connect to ZooKeeper: %w", err)
	}
	return d, nil
}

const portCheckTimeout = time.Second

// checkZooKeeperPort reports a server for HTTP or SSH, such as ZooKeeper's own AdminServer. The
// discoverer accepts no dialer, and would allocate more than 1 GB for such a response each second.
// It reports all other failures itself.
func checkZooKeeperPort(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: portCheckTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil
	}
	defer conn.Close()

	// This is the only command of four letters that ZooKeeper allows by default.
	start := make([]byte, 4)
	_ = conn.SetDeadline(time.Now().Add(portCheckTimeout))
	_, _ = io.WriteString(conn, "srvr\r\n")
	_, _ = io.ReadFull(conn, start)

	if bytes.Equal(start, []byte("HTTP")) || bytes.Equal(start, []byte("SSH-")) {
		return fmt.Errorf("invalid response from %s, starting with %q; check that this is ZooKeeper's client port", address, start)
	}
	return nil
}

// A failureHandler logs each error of the discoverer as a failed attempt, so that an outage of
// ZooKeeper appears in the health of the component.
type failureHandler struct{ slog.Handler }

func (h failureHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError {
		r.Message = refreshFailed
	}
	return h.Handler.Handle(ctx, r)
}

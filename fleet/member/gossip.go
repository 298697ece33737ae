package member

import (
	"context"
	"log"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// gossipConfig returns the configuration of memberlist. It equals that of Grafana Alloy, except for
// gossipInterval, uncompressed packets of 8 KiB, and pings over streams, which only find more nodes
// alive.
func (n *Node) gossipConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = n.cfg.Name
	c.Label = n.cfg.Cluster
	c.SecretKey = deriveKey(n.cfg.Secret, gossipKey)
	c.Transport = n.transport
	c.AdvertiseAddr, c.AdvertisePort = n.cfg.Advertise.Addr().String(), int(n.cfg.Advertise.Port())
	c.ProbeInterval, c.ProbeTimeout = probeInterval, probeTimeout
	c.GossipInterval = gossipInterval
	c.TCPTimeout = 2 * time.Second
	c.EnableCompression = false // it allocates 64 KiB for each packet
	c.UDPBufferSize = 8 << 10
	c.DeadNodeReclaimTime = time.Second
	c.DelegateProtocolVersion, c.DelegateProtocolMin, c.DelegateProtocolMax = 0, 0, 0
	c.Delegate, c.Events, c.Ping, c.Merge, c.Conflict = delegate{n}, delegate{n}, delegate{n}, delegate{n}, delegate{n}
	c.Logger = log.New(&logAdapter{log: n.log}, "", 0)
	return c
}

// A logAdapter forwards the log lines of memberlist to slog. Any client can cause warnings, so
// warnings that differ only in the source address are rate-limited.
type logAdapter struct {
	log *slog.Logger

	mu     sync.Mutex
	warned map[string]time.Time // by the text without the address
}

const (
	warningInterval = time.Minute // between two warnings of one kind
	maxWarned       = 100         // distinct warnings that are tracked
)

// isRepeated reports whether the same warning was logged within warningInterval, and records it
// otherwise.
func (l *logAdapter) isRepeated(text string) bool {
	kind, _, _ := strings.Cut(text, " from=")
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.warned[kind]; ok && now.Sub(last) < warningInterval {
		return true
	}
	if l.warned == nil || len(l.warned) >= maxWarned {
		l.warned = map[string]time.Time{}
	}
	l.warned[kind] = now
	return false
}

// Write logs one line.
func (l *logAdapter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	level := slog.LevelDebug
	for prefix, at := range map[string]slog.Level{"[WARN]": slog.LevelWarn, "[ERR]": slog.LevelWarn, "[INFO]": slog.LevelDebug, "[DEBUG]": slog.LevelDebug} {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			text, level = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(rest), "memberlist:")), at
		}
	}
	if level == slog.LevelWarn && l.isRepeated(text) {
		level = slog.LevelDebug
	}
	l.log.Log(context.Background(), level, text, "by", "gossip")
	return len(line), nil
}

// renewMetadata gossips the metadata after each change. memberlist may drop an
// update that races with a refutation of its own, so it is done again until
// the gossip has it.
func (n *Node) renewMetadata(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.renew:
		}
		// There is no need to wait for peers: NotifyUpdate shows at once whether memberlist
		// accepted the update.
		_ = n.list.UpdateNode(time.Millisecond)
		n.mu.Lock()
		done := n.gossiped == string(*n.metadata.Load())
		n.mu.Unlock()
		if !done {
			if !sleep(ctx, tickInterval) {
				return
			}
			signal(n.renew)
		}
	}
}

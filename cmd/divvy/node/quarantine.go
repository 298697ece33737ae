package node

import (
	"context"
	"path/filepath"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/quarantine"
)

// openQuarantine returns the quarantine of this process, connected to its peers and its storage.
func (c *Collector) openQuarantine() *quarantine.Quarantine {
	cfg := quarantine.Config{Node: c.cfg.Cluster.Node.Name, FS: vfs.OS(), Log: c.log}
	if c.lock.file != nil {
		cfg.Path = filepath.Join(c.cfg.StoragePath, "quarantine.json")
	}

	node := c.cluster.node
	if node == nil {
		return quarantine.Open(cfg)
	}

	cfg.LastDeath = node.LastDeath
	cfg.WatchPeers = func() ([]string, <-chan struct{}) {
		_, changed := node.View().Get()
		return node.PeerNames(), changed
	}
	cfg.Ask = func(ctx context.Context, peer string, request []byte) ([]byte, error) {
		return node.Ask(ctx, peer, quarantine.RequestKind, request)
	}

	q := quarantine.Open(cfg)
	node.Answer(quarantine.RequestKind, q.Answer)
	return q
}

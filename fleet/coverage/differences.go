package coverage

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// maxChanges is the number of differences that a Drift lists.
const maxChanges = 20

// A configDiffCache fetches and holds the differences between pairs of configurations.
type configDiffCache struct {
	cfg    *Config
	poller *poll.Poller

	known atomic.Pointer[map[[2]string][]configdiff.Change] // by the two hashes
}

// findHashes returns the configuration hashes of the usual node and of the first drifting one.
func findHashes(d fleet.Drift, nodes []fleet.Node) (hashes [2]string) {
	for i := range nodes {
		if at := slices.Index([]string{d.ComparedWith, d.Nodes[0]}, nodes[i].Name); at >= 0 {
			hashes[at] = nodes[i].Config.Hash
		}
	}
	return hashes
}

func (c *configDiffCache) find(hashes [2]string) (changes []configdiff.Change, ok bool) {
	if known := c.known.Load(); known != nil {
		changes, ok = (*known)[hashes]
	}
	return changes, ok
}

// addTo sets the known changes in each Drift of f.
func (c *configDiffCache) addTo(f *fleet.Status) {
	for i, d := range f.Drift {
		f.Drift[i].Changes, _ = c.find(findHashes(d, f.Nodes))
	}
}

// fetchDifferences requests the configurations of nodes that differ, once for each pair of them.
func (c *configDiffCache) fetchDifferences(ctx context.Context, drift []fleet.Drift, nodes []fleet.Node) {
	ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
	defer cancel()

	known := map[[2]string][]configdiff.Change{}
	for _, d := range describeDrift(drift, nodes) {
		hashes := findHashes(d, nodes)
		changes, ok := c.find(hashes)
		if !ok && d.ComparedWith != "" {
			changes, ok = c.compareNodes(ctx, d.ComparedWith, d.Nodes[0])
		}
		if ok {
			known[hashes] = changes[:min(len(changes), maxChanges)]
		}
	}
	c.known.Store(&known)
}

// compareNodes returns the changes from the configuration of a to that of b, or false if one of them
// does not respond.
func (c *configDiffCache) compareNodes(ctx context.Context, a, b string) (_ []configdiff.Change, ok bool) {
	peers := slices.DeleteFunc(c.cfg.ListLivePeers(), func(p fleet.Peer) bool { return p.Name != a && p.Name != b })
	polled := poll.Peers(ctx, c.poller, peers, poll.Request{Want: poll.WantConfig}, c.readConfigText)

	texts := map[string]*configdiff.Block{}
	for _, s := range polled.Responses {
		texts[s.Node] = &s.Value
	}
	if texts[a] == nil || texts[b] == nil {
		return nil, false
	}
	return configdiff.Compare(*texts[a], *texts[b]), true
}

func (c *configDiffCache) readConfigText() configdiff.Block {
	if c.cfg.ConfigText == nil {
		return configdiff.Block{}
	}
	return c.cfg.ConfigText()
}

package report

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/divvy-collector/divvy/internal/base/configdiff"
)

// maxChanges is the number of differences that a Drift lists.
const maxChanges = 20

// A configDiffCache holds the differences between pairs of configurations, by their two hashes.
type configDiffCache struct {
	known atomic.Pointer[map[[2]string][]configdiff.Change]
}

func findHashes(d Drift, nodes []Node) (hashes [2]string) {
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

func (c *configDiffCache) addTo(f *Fleet) {
	for i, d := range f.Drift {
		f.Drift[i].Changes, _ = c.find(findHashes(d, f.Nodes))
	}
}

// fetchDifferences requests the configurations of nodes that differ, once for each pair of them.
func (r *Reporter) fetchDifferences(ctx context.Context, nodes []Node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	known := map[[2]string][]configdiff.Change{}
	for _, d := range describeDrift(r.lastCheck.Load().drift, nodes) {
		hashes := findHashes(d, nodes)
		changes, ok := r.configDiffs.find(hashes)
		if !ok && d.ComparedWith != "" {
			changes, ok = r.compareNodes(ctx, d.ComparedWith, d.Nodes[0])
		}
		if ok {
			known[hashes] = changes[:min(len(changes), maxChanges)]
		}
	}
	r.configDiffs.known.Store(&known)
}

func (r *Reporter) compareNodes(ctx context.Context, a, b string) (_ []configdiff.Change, ok bool) {
	peers := slices.DeleteFunc(r.listLivePeers(), func(p Peer) bool { return p.Name != a && p.Name != b })
	texts := map[string]*configdiff.Block{}
	for _, s := range pollPeers(ctx, r, peers, request{Want: wantConfig}, r.readConfigText).responses {
		texts[s.node] = &s.value
	}
	if texts[a] == nil || texts[b] == nil {
		return nil, false
	}
	return configdiff.Compare(*texts[a], *texts[b]), true
}

func (r *Reporter) readConfigText() configdiff.Block {
	if r.cfg.ConfigText == nil {
		return configdiff.Block{}
	}
	return r.cfg.ConfigText()
}

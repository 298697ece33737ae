package member

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

const peersFile = "peers.json"

// A peerFile keeps the addresses of peers across restarts. It logs errors and otherwise ignores them.
type peerFile struct {
	dir string // empty: addresses are not kept
	log *slog.Logger
}

// loadPeers returns the saved addresses of peers by name.
func (f peerFile) loadPeers() map[string]string {
	peers := map[string]string{}
	if f.dir == "" {
		return peers
	}

	b, err := os.ReadFile(filepath.Join(f.dir, peersFile))
	if err != nil {
		return peers
	}

	if err := json.Unmarshal(b, &peers); err != nil || peers == nil {
		f.log.Warn("cannot parse the saved peers; continuing without them", "err", err)
		return map[string]string{}
	}
	return peers
}

// savePeers writes the addresses of peers for the next process.
func (f peerFile) savePeers(peers map[string]string) {
	if f.dir == "" {
		return
	}

	b, _ := json.Marshal(peers)
	if err := atomicfile.Write(vfs.OS(), filepath.Join(f.dir, peersFile), b); err != nil {
		f.log.Warn("cannot save the addresses of peers", "err", err)
	}
}

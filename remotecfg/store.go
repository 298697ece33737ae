package remotecfg

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/google/uuid"

	"github.com/divvy-collector/divvy/internal/atomicfile"
	"github.com/divvy-collector/divvy/vfs"
)

// A Store keeps the last good text of each server in a folder, and in memory where the folder
// cannot be written.
type Store struct {
	dir    string
	memory *sync.Map // saved, by file
}

// OpenStore returns the Store in a folder, which is made when there is something to keep.
func OpenStore(dir string) Store { return Store{dir: dir, memory: new(sync.Map)} }

// storedConfig is a text with the hash by which its server knows it.
type storedConfig struct {
	Hash    string `json:"hash"`
	Content string `json:"content"`
}

// filePath is where the text of s is. Settings that do not change whose text it is do not matter.
func (st Store) filePath(s *Server) string {
	sum := sha256.Sum256([]byte(s.URL + "\n" + s.ID))
	return filepath.Join(st.dir, hex.EncodeToString(sum[:8])+".json")
}

// readConfig returns what is kept for s; nothing if that is damaged.
func (st Store) readConfig(s *Server) (out storedConfig) {
	name := st.filePath(s)
	if v, ok := st.memory.Load(name); ok {
		return v.(storedConfig)
	}
	if text, err := os.ReadFile(name); err != nil || json.Unmarshal(text, &out) != nil {
		return storedConfig{}
	}
	return out
}

// writeConfig keeps v, which may have secrets, for s.
func (st Store) writeConfig(s *Server, v storedConfig) error {
	name := st.filePath(s)
	st.memory.Store(name, v)
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return atomicfile.Write(vfs.OS(), name, text)
}

// ID returns the name that a collector gives itself if nobody names it. It is in the file
// alloy_seed.json of its storage path, as Alloy's is, so a collector that replaces one in its
// folder keeps the name.
func ID(storage string) (string, error) {
	name := filepath.Join(storage, "alloy_seed.json")
	var seed struct {
		UID string `json:"UID"`
	}
	if text, err := os.ReadFile(name); err == nil && json.Unmarshal(text, &seed) == nil && seed.UID != "" {
		return seed.UID, nil
	}
	seed.UID = uuid.NewString()
	text, err := json.Marshal(seed)
	if err != nil {
		return "", err
	}
	if err := atomicfile.Write(vfs.OS(), name, text); err != nil {
		return seed.UID, fmt.Errorf("keep the name of this collector: %w", err)
	}
	return seed.UID, nil
}

package remotecfg

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"uuid"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// A Store keeps the last valid configuration of each server in a directory. It also keeps a copy in
// memory, in case the directory is not writable.
type Store struct {
	dir    string
	memory *sync.Map // storedConfig by file path
}

// OpenStore returns a Store in dir. The directory is created at the first write.
func OpenStore(dir string) Store { return Store{dir: dir, memory: new(sync.Map)} }

// A storedConfig is a configuration with the hash that its server assigned.
type storedConfig struct {
	Hash    string `json:"hash"`
	Content string `json:"content"`
}

// filePath returns the path of the configuration for s. It depends only on the URL and the
// collector ID, so changing other settings keeps the file.
func (st Store) filePath(s *Server) string {
	sum := sha256.Sum256([]byte(s.URL + "\n" + s.ID))
	return filepath.Join(st.dir, hex.EncodeToString(sum[:8])+".json")
}

// readConfig returns the configuration stored for s, or the zero value if it is missing or corrupt.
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

// writeConfig stores v, which may contain secrets, for s.
func (st Store) writeConfig(s *Server, v storedConfig) error {
	name := st.filePath(s)
	st.memory.Store(name, v)

	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return atomicfile.Write(vfs.OS(), name, text)
}

// ID returns the default collector ID, generating it on first use. As in Alloy, it is stored in
// alloy_seed.json in the storage path, so a collector that takes over Alloy's directory keeps the
// ID.
func ID(storage string) (string, error) {
	name := filepath.Join(storage, "alloy_seed.json")
	var seed struct {
		UID string `json:"UID"`
	}
	if text, err := os.ReadFile(name); err == nil && json.Unmarshal(text, &seed) == nil && seed.UID != "" {
		return seed.UID, nil
	}

	seed.UID = uuid.NewV4().String()
	text, err := json.Marshal(seed)
	if err != nil {
		return "", err
	}
	if err := atomicfile.Write(vfs.OS(), name, text); err != nil {
		return seed.UID, fmt.Errorf("store the collector ID: %w", err)
	}
	return seed.UID, nil
}

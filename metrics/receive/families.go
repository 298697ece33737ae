package receive

import (
	"strings"
	"sync"

	"github.com/divvy-collector/divvy/telemetry"
)

// maxFamilies limits the size of a familyTable.
const maxFamilies = 50_000

// A familyTable stores the metadata from senders of version 1.0, which send it in separate
// requests.
type familyTable struct {
	mu     sync.RWMutex
	byName map[string]*telemetry.Metadata
}

// storeMetadata adds or updates families. New families beyond maxFamilies are ignored.
func (f *familyTable) storeMetadata(list []telemetry.Metadata) {
	if len(list) == 0 {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	for i := range list {
		md := &list[i]
		old := f.byName[md.Family]
		isUnchanged := old != nil && *old == *md
		exceedsLimit := old == nil && len(f.byName) >= maxFamilies
		if isUnchanged || exceedsLimit {
			continue
		}
		f.byName[md.Family] = md
	}
}

// lookup returns the metadata for a metric name, or nil.
func (f *familyTable) lookup(name string) *telemetry.Metadata {
	f.mu.RLock()
	defer f.mu.RUnlock()

	if md := f.byName[name]; md != nil || len(f.byName) == 0 {
		return md
	}

	for _, suffix := range familySuffixes {
		if family, has := strings.CutSuffix(name, suffix); has {
			return f.byName[family]
		}
	}
	return nil
}

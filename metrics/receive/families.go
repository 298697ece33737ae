package receive

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// The limits of a familyTable. Its bytes suffice for all families with texts of usual length.
const (
	maxFamilies    = 50_000
	maxFamilyBytes = 32 << 20
)

// A familyTable stores the metadata from senders of version 1.0, which send it in separate
// requests.
type familyTable struct {
	isUsed atomic.Bool // a family has been stored

	mu     sync.RWMutex
	byName map[familyKey]*telemetry.Metadata
	sent   *cache.Cache[familyKey, struct{}] // expires the families that are no longer sent
}

func newFamilyTable() *familyTable {
	f := &familyTable{byName: map[familyKey]*telemetry.Metadata{}}
	f.sent = cache.New[familyKey, struct{}](math.MaxInt, maxFamilyBytes).WithExpiry(cache.LongPeriod, &f.mu)
	f.sent.OnEvict = func(key familyKey) { delete(f.byName, key) }
	return f
}

// A familyKey identifies a family. The tenant is that of the request, and may be empty.
type familyKey struct{ tenant, name string }

// storeMetadata adds or updates families. New families beyond maxFamilies are ignored, and
// beyond maxFamilyBytes the oldest are forgotten.
func (f *familyTable) storeMetadata(tenant string, list []telemetry.Metadata) {
	if len(list) == 0 {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	f.isUsed.Store(true)
	for i := range list {
		md := &list[i]
		key := familyKey{tenant, md.Family}
		old := f.byName[key]
		if old == nil && len(f.byName) >= maxFamilies {
			continue
		}

		f.sent.Put(key, struct{}{}, len(tenant)+len(md.Family)+len(md.Unit)+len(md.Help))
		if old == nil || *old != *md {
			f.byName[key] = md
		}
	}
}

// selectHints returns the types that matter if metadata is not forwarded: those that have an
// aggregation.TypeHint, or replace one.
func (f *familyTable) selectHints(tenant string, list []telemetry.Metadata) (hints []telemetry.Metadata) {
	for _, md := range list {
		if aggregation.IsMisnamedGauge(&md) || f.lookup(tenant, md.Family) != nil {
			hints = append(hints, telemetry.Metadata{Family: md.Family, Type: md.Type})
		}
	}
	return hints
}

// lookup returns the metadata for a metric of a tenant, or nil. Metadata from requests without a
// tenant applies to all.
func (f *familyTable) lookup(tenant, name string) *telemetry.Metadata {
	f.mu.RLock()
	defer f.mu.RUnlock()

	if md := f.lookupLocked(tenant, name); md != nil || tenant == "" {
		return md
	}
	return f.lookupLocked("", name)
}

// lookupLocked returns the metadata that one tenant has sent. The caller must hold f.mu.
func (f *familyTable) lookupLocked(tenant, name string) *telemetry.Metadata {
	if md := f.byName[familyKey{tenant, name}]; md != nil || len(f.byName) == 0 {
		return md
	}

	for _, suffix := range familySuffixes {
		if family, has := strings.CutSuffix(name, suffix); has {
			md := f.byName[familyKey{tenant, family}]
			if md != nil && md.Type == model.MetricTypeGauge { // the gauge x says nothing about x_total
				return nil
			}
			return md
		}
	}
	return nil
}

package push

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// Lanes are shared out among tenants, so that those of one do not wait for those of
// another. Where there are more tenants than slots, some share one.
const (
	lanesPerTenant = 4 // requests of one tenant at a time
	tenantSlots    = 64
	lanes          = lanesPerTenant * tenantSlots
)

// A stream is what is worked out once for a logs.Stream.
type stream struct {
	head   []byte // its labels, as the first field of a message Stream
	tenant string // empty: that of the endpoint
	lane   uint16
}

// streamCache remembers what was worked out. Any number of goroutines may use it.
//
// Its cache is bounded, because a label may have a value for each line.
type streamCache struct {
	log     *slog.Logger
	tenants *tenantSet

	mu          sync.Mutex
	external    map[string]string
	known       *cache.Cache[*logs.Stream, *stream]
	added       int             // streams since the last look for a label with many values
	renamed     map[string]bool // labels of which the log was told
	warnedLabel string          // the same, of one that has too many values
}

const (
	maxStreams     = 20_000
	maxStreamBytes = 32 << 20
	maxRenamed     = 100 // labels
)

// setExternalLabels replaces the external labels.
func (t *streamCache) setExternalLabels(external map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.external, t.known, t.added = maps.Clone(external), cache.New[*logs.Stream, *stream](maxStreams, maxStreamBytes), 0
}

// get returns what there is to know of s.
func (t *streamCache) get(s *logs.Stream) *stream {
	t.mu.Lock()
	known, _ := t.known.Get(s)
	external := t.external
	t.mu.Unlock()
	if known != nil {
		return known
	}
	lset, renamed := buildLabels(s.Labels, external)
	known = newStream(lset, tenantOf(s.Labels, external))
	t.tenants.add(known.tenant)
	t.warnRenamed(renamed)
	t.mu.Lock()
	t.known.Put(s, known, len(known.head)+int(s.Labels.ByteSize()))
	t.added++
	many := t.added%(2*manyStreams) == manyStreams
	t.mu.Unlock()
	if many {
		t.checkCardinality()
	}
	return known
}

// warnRenamed logs which labels were renamed, each once.
func (t *streamCache) warnRenamed(names []string) {
	t.mu.Lock()
	names = slices.DeleteFunc(names, func(name string) bool { return t.renamed[name] || len(t.renamed) >= maxRenamed })
	for _, name := range names {
		if t.renamed == nil {
			t.renamed = map[string]bool{}
		}
		t.renamed[name] = true
	}
	t.mu.Unlock()
	for _, name := range names {
		t.log.Warn("a label is renamed: Loki cannot read its name, and would refuse the whole request", "label", name, "as", sanitizeName(name))
	}
}

// newStream encodes the labels of a stream, of which nothing is to be changed any more.
func newStream(lset telemetry.Labels, tenant string) *stream {
	text := lset.String()
	s := &stream{head: protowire.AppendTag(nil, fieldLabels, protowire.BytesType), tenant: tenant}
	s.head = protowire.AppendString(s.head, text)
	slot := uint64(0)
	if tenant != "" {
		slot = 1 + xxhash.Sum64String(tenant)%(tenantSlots-1)
	}
	s.lane = uint16(slot*lanesPerTenant + xxhash.Sum64String(text)%lanesPerTenant)
	return s
}

// tenantOf returns the tenant that lines with lset name, as a header can carry it.
func tenantOf(lset telemetry.Labels, external map[string]string) string {
	tenant := lset.Get(logs.LabelTenant)
	if tenant == "" {
		tenant = external[logs.LabelTenant]
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '_'
		}
		return r
	}, tenant)
}

// buildLabels returns the labels that are sent for lines with lset, and the names that had to
// be changed. Labels of the line win against external ones, and names that were right
// against those that were changed.
func buildLabels(lset telemetry.Labels, external map[string]string) (out telemetry.Labels, renamed []string) {
	b := labels.NewBuilder(labels.EmptyLabels())
	add := func(name, value string) {
		if b.Get(name) == "" {
			b.Set(name, strings.ToValidUTF8(value, "\uFFFD"))
		}
	}
	var invalid []labels.Label
	visit := func(l labels.Label) {
		switch {
		case strings.HasPrefix(l.Name, model.ReservedLabelPrefix):
		case sanitizeName(l.Name) == l.Name:
			add(l.Name, l.Value)
		default:
			invalid = append(invalid, l)
			renamed = append(renamed, l.Name)
		}
	}
	addInvalid := func() {
		for _, l := range invalid {
			add(sanitizeName(l.Name), l.Value)
		}
		invalid = nil
	}
	lset.Range(visit)
	addInvalid()
	for _, name := range slices.Sorted(maps.Keys(external)) {
		visit(labels.Label{Name: name, Value: external[name]})
	}
	addInvalid()
	return b.Labels(), renamed
}

// sanitizeName returns name with an underscore in place of what Loki cannot read.
func sanitizeName(name string) string {
	clean := strings.Map(func(r rune) rune {
		if r == '_' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '_'
	}, name)
	if clean != "" && clean[0] >= '0' && clean[0] <= '9' {
		return "_" + clean
	}
	return clean
}

// A tenantSet is the tenants whose lines have come. Any number of goroutines may use it.
type tenantSet struct {
	mu      sync.Mutex
	tenants map[string]bool
}

const (
	maxTenants   = 1000 // that have metrics of their own
	otherTenants = "other"
)

// add notes a tenant, as records name it. It reports whether there is room to count what
// becomes of its lines apart from those of others.
func (c *tenantSet) add(tenant string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tenants == nil {
		c.tenants = map[string]bool{}
	}
	if len(c.tenants) < maxTenants {
		c.tenants[tenant] = true
	}
	return c.tenants[tenant]
}

// pickAny returns one of them.
func (c *tenantSet) pickAny() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for tenant := range c.tenants {
		return tenant
	}
	return ""
}

package push

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// Each tenant has lanes of its own. The slots separate tenants for older versions, which may get the
// records after a rollback or in a handover.
const (
	lanesPerTenant = 4 // concurrent requests per tenant
	tenantSlots    = 64
	lanes          = lanesPerTenant * tenantSlots
)

// A stream holds the precomputed data for a logs.Stream.
type stream struct {
	head   []byte // the labels, encoded as the first field of a Stream message
	tenant string // empty: the endpoint's tenant
	lane   uint16
	key    uint64 // see streamKey
}

// A streamCache maps each logs.Stream to its stream. It is safe for concurrent use.
//
// Its size is bounded, because a label may have a different value for each line.
type streamCache struct {
	log     *slog.Logger
	ledger  *accounting.Ledger // may be nil
	tenants *tenantSet
	births  writer.BirthLog

	mu          sync.Mutex
	external    map[string]string
	known       *cache.Cache[*logs.Stream, *stream]
	added       int             // streams added; schedules the cardinality check
	renamed     map[string]bool // renamed labels that have been logged
	warnedLabel string          // the high-cardinality label that was logged last
}

const (
	maxStreams     = 20_000
	maxStreamBytes = 32 << 20
	maxRenamed     = 100 // labels
)

// setExternalLabels replaces the external labels and clears the cache.
func (c *streamCache) setExternalLabels(external map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.external = maps.Clone(external)
	c.known = cache.New[*logs.Stream, *stream](maxStreams, maxStreamBytes).WithExpiry(cache.Period, &c.mu)
	c.known.AfterExpiry = func() { c.added = c.known.Len() } // ended streams do not add to the cardinality
	c.added = 0
}

// get returns the stream for s, computing it on a cache miss.
func (c *streamCache) get(s *logs.Stream) *stream {
	c.mu.Lock()
	known, _ := c.known.Get(s)
	external := c.external
	c.mu.Unlock()
	if known != nil {
		return known
	}

	lset, renamed := buildLabels(s.Labels, external)
	known = newStream(lset, tenantOf(s.Labels, external))
	c.tenants.add(known.tenant)
	c.births.Add(known.key, time.Now())
	c.warnRenamed(renamed)

	c.mu.Lock()
	c.known.Put(s, known, len(known.head)+int(s.Labels.ByteSize()))
	c.added++
	many := c.added%(2*manyStreams) == manyStreams
	c.mu.Unlock()

	if many {
		c.checkCardinality()
	}
	return known
}

// warnRenamed logs which labels were renamed, each once.
func (c *streamCache) warnRenamed(names []string) {
	c.mu.Lock()
	names = slices.DeleteFunc(names, func(name string) bool { return c.renamed[name] || len(c.renamed) >= maxRenamed })
	for _, name := range names {
		if c.renamed == nil {
			c.renamed = map[string]bool{}
		}
		c.renamed[name] = true
	}
	c.mu.Unlock()

	for _, name := range names {
		c.log.Warn("a label is renamed: Loki cannot parse its name, and would reject the whole request",
			"label", name, "as", sanitizeName(name))
	}
}

// newStream encodes the final labels of a stream and assigns its lane.
func newStream(lset telemetry.Labels, tenant string) *stream {
	text := lset.String()
	s := &stream{head: protowire.AppendTag(nil, fieldLabels, protowire.BytesType), tenant: tenant}
	s.head = protowire.AppendString(s.head, text)
	s.key = decodedLine{tenant: tenant, labels: text}.streamKey()

	slot := uint64(0)
	if tenant != "" {
		slot = 1 + xxhash.Sum64String(tenant)%(tenantSlots-1)
	}
	s.lane = uint16(slot*lanesPerTenant + xxhash.Sum64String(text)%lanesPerTenant)
	return s
}

// tenantOf returns the tenant of lines with lset, sanitised for use in a header.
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

// buildLabels returns the labels to send for lset, and the names that had to be sanitised. Labels
// of the line take precedence over external ones, and valid names over sanitised ones. A label of
// the line whose sanitised name is taken gets the prefix exported_, so that streams stay distinct.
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

	lset.Range(visit)
	for _, l := range invalid {
		telemetry.AddLabel(b, sanitizeName(l.Name), strings.ToValidUTF8(l.Value, "\uFFFD"))
	}

	invalid = nil
	for _, name := range slices.Sorted(maps.Keys(external)) {
		visit(labels.Label{Name: name, Value: external[name]})
	}
	for _, l := range invalid {
		add(sanitizeName(l.Name), l.Value)
	}
	return b.Labels(), renamed
}

// sanitizeName returns name with underscores in place of characters that Loki cannot parse.
func sanitizeName(name string) string {
	clean := strings.Map(func(r rune) rune {
		isDigit := r >= '0' && r <= '9'
		isLower := r >= 'a' && r <= 'z'
		isUpper := r >= 'A' && r <= 'Z'
		if isDigit || isLower || isUpper {
			return r
		}
		return '_'
	}, name)

	if clean != "" && clean[0] >= '0' && clean[0] <= '9' {
		return "_" + clean
	}
	return clean
}

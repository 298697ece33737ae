package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// StreamCounts compares the streams of the sampled lines. A stream is a tenant and a set of labels.
type StreamCounts struct {
	Before int64 `json:"before"`
	After  int64 `json:"after"`
	Lost   int64 `json:"lost"`
	Gained int64 `json:"gained"`
}

// An output is the items of one unit that reach a destination in one configuration.
type output struct {
	items  []sandbox.Item
	tenant string // of lines without their own
}

func (o output) findTenant(item sandbox.Item) string {
	return cmp.Or(item.Stream.Get(telemetry.TenantLabel), o.tenant)
}

// compareItems follows each item, so that gained items do not hide lost ones.
func compareItems(before, after output) ItemEffect {
	e := ItemEffect{Before: int64(len(before.items)), After: int64(len(after.items))}

	var kept int64
	for _, pair := range matchItems(before.items, after.items) {
		if before.findTenant(pair[0]) != after.findTenant(pair[1]) {
			e.Moved++
			continue
		}

		kept++
		if pair[0].Text != pair[1].Text {
			e.Modified++
		}
	}

	e.Lost = e.Before - kept
	e.Gained = e.After - kept
	return e
}

// matchItems returns the old and the new version of each item that is in both lists.
func matchItems(before, after []sandbox.Item) [][2]sandbox.Item {
	m := matching{before: before, after: after}
	readAll := func(item sandbox.Item) string { return item.Keys[0] + " " + item.Text }
	m.pairBy(readAll, readAll)

	for i := range len(sandbox.Item{}.Keys) {
		readKey := func(item sandbox.Item) string { return item.Keys[i] }

		// Items that differ in a better key are not the same, so one of the two must lack it.
		readBestKey := func(item sandbox.Item) string {
			if cmp.Or(item.Keys[:i]...) != "" {
				return ""
			}
			return item.Keys[i]
		}
		m.pairBy(readBestKey, readKey)
		m.pairBy(readKey, readBestKey)
	}
	return m.pairs
}

// A matching has the pairs that are found, and the remaining items.
type matching struct {
	pairs         [][2]sandbox.Item
	before, after []sandbox.Item
}

// pairBy pairs the remaining items whose keys are equal and not empty.
func (m *matching) pairBy(keyBefore, keyAfter func(sandbox.Item) string) {
	candidates := map[string][]int{}
	for i, item := range m.before {
		key := keyBefore(item)
		candidates[key] = append(candidates[key], i)
	}
	delete(candidates, "")

	isPaired := make([]bool, len(m.before))
	m.after = slices.DeleteFunc(slices.Clone(m.after), func(item sandbox.Item) bool {
		key := keyAfter(item)
		list := candidates[key]
		if len(list) == 0 {
			return false
		}

		m.pairs = append(m.pairs, [2]sandbox.Item{m.before[list[0]], item})
		isPaired[list[0]] = true
		candidates[key] = list[1:]
		return true
	})

	var remaining []sandbox.Item
	for i, item := range m.before {
		if !isPaired[i] {
			remaining = append(remaining, item)
		}
	}
	m.before = remaining
}

// listStreams returns the hashes of the streams as a writer with the given external labels sends them.
func (o output) listStreams(external map[string]string) map[uint64]bool {
	streams := map[uint64]bool{}
	base := labels.FromMap(external)
	for _, item := range o.items {
		b := labels.NewBuilder(base)
		item.Stream.Range(func(l labels.Label) {
			if !strings.HasPrefix(l.Name, model.ReservedLabelPrefix) {
				b.Set(l.Name, l.Value)
			}
		})

		b.Set(telemetry.TenantLabel, o.findTenant(item))
		streams[b.Labels().Hash()] = true
	}
	return streams
}

func compareStreams(before, after map[uint64]bool) *StreamCounts {
	c := &StreamCounts{Before: int64(len(before)), After: int64(len(after))}
	for stream := range before {
		if !after[stream] {
			c.Lost++
		}
	}

	c.Gained = c.After - (c.Before - c.Lost)
	return c
}

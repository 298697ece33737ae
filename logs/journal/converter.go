package journal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	maxLine        = 4 << 20  // bytes of the values in a line of JSON; the rest is cut off
	maxStreams     = 10_000   // in the cache
	maxKeys        = 16 << 20 // bytes of the keys of cached streams
	maxNames       = 10_000   // cached field names
	maxCachedValue = 4 << 10  // bytes
)

// An outcome is the result of converting an entry.
type outcome uint8

const (
	converted   outcome = iota // a line
	filtered                   // no line: the matches or the rules drop the entry
	noMessage                  // no line: the entry has no text
	emptyLabels                // no line: the rules leave no label
	numOutcomes
)

// A converter turns entries into lines. It caches the use of each field by its name, and streams by
// the values that the rules read.
type converter struct {
	json    bool
	labels  telemetry.Labels // of every line
	rules   []*relabel.Config
	matches []fieldMatch

	reads    labelFilter
	fields   map[string]*field
	streams  *cache.Cache[string, *logs.Stream] // by key
	byLabels map[string]*logs.Stream            // so that equal label sets share a stream
	keyBytes int                                // bytes of the keys in both

	// The state of the current entry.
	key    []byte // input of the rules: the length-prefixed label and value of each field
	found  uint64 // a bit for each match that is satisfied
	values []byte // for JSON: all values
	parts  []jsonField
	line   []byte // the message

	damaged, truncated int // unreadable and oversized fields; the caller resets the counts
}

// A jsonField is a field in a line of JSON.
type jsonField struct {
	*field
	from, to int // its value in converter.values
}

// sentinelStreams represent the outcomes without a line in the stream cache.
var sentinelStreams = [numOutcomes]*logs.Stream{filtered: {}, emptyLabels: {}}

// newConverter returns a converter for valid rules.
func newConverter(lset telemetry.Labels, rules []*relabel.Config, matches []fieldMatch, json bool) *converter {
	c := &converter{json: json, labels: lset, rules: rules, matches: matches, reads: newLabelFilter(rules)}
	c.fields = map[string]*field{}
	c.resetStreams()
	return c
}

func (c *converter) resetStreams() {
	// lookUpStream applies the limits, because they include byLabels.
	c.streams = cache.New[string, *logs.Stream](math.MaxInt, math.MaxInt).WithExpiry(cache.Period, nil)
	c.streams.AfterExpiry = c.expireLabels
	c.byLabels = map[string]*logs.Stream{}
	c.keyBytes = 0
}

// expireLabels removes the streams that no key results in any more.
func (c *converter) expireLabels() {
	isUsed := map[*logs.Stream]bool{}
	for s := range c.streams.Values {
		isUsed[s] = true
	}
	maps.DeleteFunc(c.byLabels, func(_ string, s *logs.Stream) bool { return !isUsed[s] })

	c.keyBytes = 0
	for _, key := range slices.AppendSeq(c.streams.Keys(), maps.Keys(c.byLabels)) {
		c.keyBytes += len(key)
	}
}

// convertEntry appends the line of the loaded entry of f to buf. It returns buf and, if there is a
// line, its stream.
func (c *converter) convertEntry(f *file, cache *dataCache, buf []byte) ([]byte, *logs.Stream, outcome) {
	c.key = c.key[:0]
	c.found = 0
	c.values = c.values[:0]
	c.parts = c.parts[:0]
	c.line = c.line[:0]

	for _, offset := range f.fields {
		d := cache.get(offset)
		if d == nil {
			text, cut, err := f.readField(offset)
			name, value, ok := bytes.Cut(text, []byte("="))
			if err != nil || !ok {
				c.damaged++
				continue
			}

			fresh := dataObject{offset: offset, field: c.lookUpField(name), value: value}
			needed := c.needsValue(fresh.field)
			if cut && needed {
				c.truncated++
			}
			d = &fresh
			if offset < f.prevOffset {
				cache.put(fresh, needed)
			}
		}
		c.addField(d)
	}

	if c.found != 1<<len(c.matches)-1 {
		return buf, nil, filtered
	}
	if !c.json && len(c.line) == 0 {
		return buf, nil, noMessage
	}

	s := c.lookUpStream()
	if out := slices.Index(sentinelStreams[:], s); out > 0 {
		return buf, nil, outcome(out)
	}

	if c.json {
		return c.appendJSON(buf), s, converted
	}
	return append(buf, c.line...), s, converted
}

func (c *converter) needsValue(f *field) bool {
	isMatched := f.match >= 0
	hasLabel := f.label != ""
	return c.json || f.message || hasLabel || isMatched
}

// addField adds a field to the state of the current entry.
func (c *converter) addField(d *dataObject) {
	f := d.field
	if f.match >= 0 && c.matches[f.match].hasValue(d.value) {
		c.found |= 1 << f.match
	}

	if f.label != "" {
		c.key = append(binary.AppendUvarint(c.key, uint64(len(f.label))), f.label...)
		c.key = append(binary.AppendUvarint(c.key, uint64(len(d.value))), d.value...)
	}

	if c.json {
		n := min(len(d.value), maxLine-len(c.values))
		if n < len(d.value) {
			c.truncated++
		}
		from := len(c.values)
		c.values = append(c.values, d.value[:n]...)
		c.parts = append(c.parts, jsonField{field: f, from: from, to: from + n})
	} else if f.message {
		c.line = append(c.line[:0], d.value...)
	}
}

// lookUpField returns the description of a field name.
func (c *converter) lookUpField(name []byte) *field {
	if f := c.fields[string(name)]; f != nil {
		return f
	}

	f := &field{name: string(name), quoted: string(appendQuoted(nil, name)), message: string(name) == "MESSAGE"}
	f.match = slices.IndexFunc(c.matches, func(m fieldMatch) bool { return m.name == f.name })

	label := telemetry.Text(labelOf(f.name))
	readsKeyword := f.name == "PRIORITY" && c.reads(label+"_keyword")
	if c.reads(label) || readsKeyword {
		f.label = label
	}

	if len(c.fields) < maxNames {
		c.fields[f.name] = f
	}
	return f
}

// lookUpStream returns the stream of the current entry, or one of sentinelStreams.
func (c *converter) lookUpStream() *logs.Stream {
	if s, ok := cache.GetBytes(c.streams, c.key); ok {
		return s
	}

	c.streams.Expire()
	if c.streams.Len() >= maxStreams || c.keyBytes > maxKeys {
		c.resetStreams()
	}
	s := c.applyRules()
	c.streams.Put(string(c.key), s, 0)
	c.keyBytes += len(c.key)
	return s
}

// applyRules relabels the current entry.
func (c *converter) applyRules() *logs.Stream {
	b := labels.NewBuilder(c.labels)
	key := c.key
	readString := func() string {
		size, n := binary.Uvarint(key)
		text := string(key[n:][:size])
		key = key[n+int(size):]
		return text
	}

	for len(key) > 0 {
		label := readString()
		value := telemetry.Text(readString())
		b.Set(label, value)
		if label == labelPrefix+"priority" {
			b.Set(label+"_keyword", priorityKeyword(value))
		}
	}

	if !relabel.ProcessBuilder(b, c.rules...) {
		return sentinelStreams[filtered]
	}

	b.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			b.Del(l.Name)
		}
	})
	lset := b.Labels()
	if lset.IsEmpty() {
		return sentinelStreams[emptyLabels]
	}

	id := string(lset.Bytes(nil))
	if s := c.byLabels[id]; s != nil {
		return s
	}
	s := &logs.Stream{Labels: lset}
	c.byLabels[id] = s
	c.keyBytes += len(id)
	return s
}

// appendJSON appends all fields as an object with sorted names, as Alloy does. For a repeated name
// the last value wins.
func (c *converter) appendJSON(buf []byte) []byte {
	slices.SortStableFunc(c.parts, func(a, b jsonField) int { return cmp.Compare(a.name, b.name) })

	sep := byte('{')
	for i, p := range c.parts {
		if i+1 < len(c.parts) && c.parts[i+1].name == p.name {
			continue
		}
		buf = append(buf, sep)
		buf = append(buf, p.quoted...)
		buf = append(buf, ':')
		buf = appendQuoted(buf, c.values[p.from:p.to])
		sep = ','
	}

	if sep == '{' {
		buf = append(buf, sep)
	}
	return append(buf, '}')
}

// timeOf returns the time of an entry in ns.
func timeOf(p entryCursor) int64 { return int64(min(p.time, math.MaxInt64/1000)) * 1000 }

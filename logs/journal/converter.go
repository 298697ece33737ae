package journal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	maxLine        = 4 << 20  // bytes of the values in a line of JSON; the rest is cut off
	maxStreams     = 10_000   // that are remembered
	maxKeys        = 16 << 20 // bytes of what they are remembered by
	maxNames       = 10_000   // of fields that are remembered
	maxCachedValue = 4 << 10  // bytes of a value that is remembered
)

// An outcome says what became of an entry.
type outcome uint8

const (
	converted   outcome = iota // a line
	filtered                   // no line: the matches or the rules do not want it
	noMessage                  // no line: the entry has no text
	emptyLabels                // no line: the rules leave no label
	numOutcomes
)

// A converter makes lines from entries. What it works out it remembers: which fields
// matter, by name; the stream, by the values that the rules read.
type converter struct {
	json    bool
	labels  telemetry.Labels // of every line
	rules   []*relabel.Config
	matches []fieldMatch

	reads    labelFilter
	fields   map[string]*field
	streams  map[string]*logs.Stream // by key
	byLabels map[string]*logs.Stream // by labels, so that equal ones are the same
	keyBytes int                     // bytes of the keys in both

	// Of the entry at hand.
	key    []byte // what rules read: the label and the value of each field, both with their length
	found  uint64 // a bit for each match that is satisfied
	values []byte // for JSON: all values
	parts  []jsonField
	line   []byte // the message

	damaged, truncated int // fields that could not be read, or are too long, since somebody set it to 0
}

// A jsonField is a field in a line of JSON.
type jsonField struct {
	*field
	from, to int // its value in converter.values
}

// Streams that stand for none.
var sentinelStreams = [numOutcomes]*logs.Stream{filtered: {}, emptyLabels: {}}

// newConverter returns a converter for valid rules.
func newConverter(lset telemetry.Labels, rules []*relabel.Config, matches []fieldMatch, json bool) *converter {
	c := &converter{json: json, labels: lset, rules: rules, matches: matches, reads: newLabelFilter(rules)}
	c.fields = map[string]*field{}
	c.resetStreams()
	return c
}

// resetStreams makes room for new streams.
func (c *converter) resetStreams() {
	c.streams, c.byLabels, c.keyBytes = map[string]*logs.Stream{}, map[string]*logs.Stream{}, 0
}

// convertEntry appends the line of the loaded entry of f to buf, which it returns, and where
// there is one also its stream.
func (c *converter) convertEntry(f *file, cache *dataCache, buf []byte) ([]byte, *logs.Stream, outcome) {
	c.key, c.found, c.values, c.parts, c.line = c.key[:0], 0, c.values[:0], c.parts[:0], c.line[:0]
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
			if d = &fresh; offset < f.prevOffset {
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

// needsValue reports whether the value of a field matters.
func (c *converter) needsValue(f *field) bool {
	return c.json || f.message || f.label != "" || f.match >= 0
}

// addField notes the value of a field.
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

// lookUpField returns what is known of a field's name.
func (c *converter) lookUpField(name []byte) *field {
	if f := c.fields[string(name)]; f != nil {
		return f
	}
	f := &field{name: string(name), quoted: string(appendQuoted(nil, name)), message: string(name) == "MESSAGE"}
	f.match = slices.IndexFunc(c.matches, func(m fieldMatch) bool { return m.name == f.name })
	if label := telemetry.Text(labelOf(f.name)); c.reads(label) || f.name == "PRIORITY" && c.reads(label+"_keyword") {
		f.label = label
	}
	if len(c.fields) < maxNames {
		c.fields[f.name] = f
	}
	return f
}

// lookUpStream returns the stream of the entry at hand, or one of streamless.
func (c *converter) lookUpStream() *logs.Stream {
	if s := c.streams[string(c.key)]; s != nil {
		return s
	}
	if len(c.streams) >= maxStreams || c.keyBytes > maxKeys {
		c.resetStreams()
	}
	s := c.applyRules()
	c.streams[string(c.key)] = s
	c.keyBytes += len(c.key)
	return s
}

// applyRules applies the rules to the labels of the entry at hand.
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
		label, value := readString(), telemetry.Text(readString())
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

// appendJSON appends all fields as an object with sorted names, as Alloy does. Of a name
// that comes twice the last value counts.
func (c *converter) appendJSON(buf []byte) []byte {
	slices.SortStableFunc(c.parts, func(a, b jsonField) int { return cmp.Compare(a.name, b.name) })
	sep := byte('{')
	for i, p := range c.parts {
		if i+1 < len(c.parts) && c.parts[i+1].name == p.name {
			continue
		}
		buf = append(append(append(buf, sep), p.quoted...), ':')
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

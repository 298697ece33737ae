package faro

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/go-logfmt/logfmt"
)

// A logLine holds the fields of a log line in their order.
type logLine []field

type field struct {
	name  string
	value any // string or float64
}

// addPairs adds pairs of name and value. It skips empty values.
func (l *logLine) addPairs(prefix string, pairs ...lenientString) {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			*l = append(*l, field{prefix + string(pair[0]), string(pair[1])})
		}
	}
}

func (l *logLine) addMap(prefix string, m map[string]lenientString) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		l.addPairs(prefix, lenientString(name), m[name])
	}
}

// listLabels returns pairs of name and value. An empty value is replaced by the field of that name.
func (l logLine) listLabels(configured map[string]string) (pairs []string) {
	for name, value := range configured {
		if i := slices.IndexFunc(l, func(f field) bool { return f.name == name }); i >= 0 && value == "" {
			value = fmt.Sprint(l[i].value)
		}
		pairs = append(pairs, name, value)
	}
	return pairs
}

func (l logLine) encodeLogfmt() []byte {
	var out bytes.Buffer
	encoder := logfmt.NewEncoder(&out)
	for _, f := range l {
		_ = encoder.EncodeKeyval(f.name, f.value) // it skips a name without any valid character
	}
	return out.Bytes()
}

func (l logLine) encodeJSON() []byte {
	object := make(map[string]any, len(l))
	for _, f := range l {
		object[f.name] = f.value
	}
	out, _ := json.Marshal(object) // the values came from JSON
	return out
}

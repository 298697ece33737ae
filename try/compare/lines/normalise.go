package lines

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	messageField = "_msg"         // has the text in VictoriaLogs
	serviceLabel = "service_name" // Loki adds it to streams that lack it
)

// replaceInvalid replaces each byte that is not UTF-8 with U+FFFD, as a response in JSON does.
func replaceInvalid(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	return string([]rune(text))
}

// addFields adds the fields that VictoriaLogs makes of a text.
func addFields(fields map[string]string, text string) {
	trimmed := strings.TrimSpace(text)
	isObject := strings.HasPrefix(trimmed, "{") && tryFlatten(fields, "", []byte(trimmed))
	if !isObject && text != "" {
		fields[messageField] = text
	}
	deleteReservedFields(fields)
}

func deleteReservedFields(fields map[string]string) {
	delete(fields, "_time")
	delete(fields, "_stream")
	delete(fields, "_stream_id")
}

func tryFlatten(fields map[string]string, prefix string, object []byte) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil {
		return false
	}

	for _, name := range slices.Sorted(maps.Keys(members)) {
		raw := members[name]
		if raw[0] == '{' {
			tryFlatten(fields, prefix+name+".", raw)
		} else if value := formatValue(raw); value != "" {
			fields[prefix+name] = value
		}
	}
	return true
}

func formatValue(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return text
	}

	var compact bytes.Buffer
	_ = json.Compact(&compact, raw) // raw is valid
	return compact.String()
}

// fieldRoles maps the known names of fields to whether they belong to the text. VictoriaLogs does not
// record whether a field was metadata or part of a JSON line.
type fieldRoles map[string]bool

func findFieldRoles(entries []*entry) fieldRoles {
	roles := fieldRoles{messageField: true}
	for _, e := range entries {
		fields := map[string]string{}
		addFields(fields, e.Text)
		for name := range fields {
			roles[name] = true
		}
	}

	exclude := func(l labels.Label) { roles[l.Name] = false }
	for _, e := range entries {
		e.Labels.Range(exclude)
		if e.side == ours {
			e.Metadata.Range(exclude)
		}
	}
	return roles
}

// normalise divides the fields of each line into content and metadata. It leaves out empty lines,
// which only some versions of VictoriaLogs store.
func (roles fieldRoles) normalise(entries []*entry) (kept []*entry) {
	for _, e := range entries {
		fields := e.Metadata.Map()
		addFields(fields, e.Text)
		if e.Text == "" {
			e.Text = e.Metadata.String() // for examples
		}

		// The content has no names, because the option _msg_field renames a field.
		var values []string
		hasUnknownField := false
		for name, value := range fields {
			isText, isKnown := roles[name]
			hasUnknownField = hasUnknownField || !isKnown
			if isText {
				values = append(values, value)
			}
			if isText || e.Labels.Has(name) {
				delete(fields, name)
			}
		}
		slices.Sort(values)

		e.content = strings.Join(values, "\x00")
		e.Metadata = labels.FromMap(fields)
		if e.content != "" || hasUnknownField {
			kept = append(kept, e)
		}
	}
	return kept
}

var invalidInName = regexp.MustCompile(`\W+`)

// normaliseForLoki undoes Loki's additions, and leaves out exact duplicates as Loki does.
func normaliseForLoki(entries []*entry) (kept []*entry) {
	ourStreams := map[uint64]bool{}
	for _, e := range entries {
		if e.side == ours {
			ourStreams[e.Labels.Hash()] = true
		}
	}

	isKept := [2]map[key]bool{{}, {}}
	for _, e := range entries {
		e.content = e.Text
		e.Metadata = normaliseMetadata(e.Metadata)
		if !ourStreams[e.Labels.Hash()] {
			bare := labels.NewBuilder(e.Labels).Del(serviceLabel).Labels()
			if ourStreams[bare.Hash()] {
				e.Labels = bare
			}
		}

		if k := keyWithTime(e); !isKept[e.side][k] {
			isKept[e.side][k] = true
			kept = append(kept, e)
		}
	}
	return kept
}

func normaliseMetadata(metadata labels.Labels) labels.Labels {
	fields := map[string]string{}
	metadata.Range(func(l labels.Label) {
		name := strings.TrimSuffix(l.Name, "_extracted") // Loki adds it if the stream has a label of that name
		fields[invalidInName.ReplaceAllString(name, "_")] = l.Value
	})
	delete(fields, "detected_level")
	return labels.FromMap(fields)
}

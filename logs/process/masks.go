package process

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	// minPartBytes is the length from which a text is also masked inside a longer value. A shorter one,
	// such as a separator or a small number, occurs there by chance.
	minPartBytes = 5

	// fewMasks is the number of masks up to which searching for each costs less than a strings.Replacer.
	fewMasks = 8
)

// A maskSet holds the texts that stage.luhn and stage.replace have replaced in one entry, so that their
// copies are masked too: at once in labels and metadata, and in values when these become part of the entry.
// The values themselves stay, because stages such as stage.timestamp and stage.geoip need the original.
type maskSet struct {
	replacements map[string]string
	replacer     *strings.Replacer // nil: to be built
}

// add records a replacement. One that contains the text only decorates it, and is ignored.
func (m *maskSet) add(text, replacement []byte) {
	if bytes.Contains(replacement, text) {
		return
	}

	if m.replacements == nil {
		m.replacements = map[string]string{}
	}
	m.replacements[string(text)] = string(replacement)
	m.replacer = nil

	if bytes.IndexByte(text, '\\') >= 0 { // the copies from JSON and logfmt are unescaped
		m.replacements[string(extract.Unescape(nil, text))] = string(replacement)
	}
}

func (m *maskSet) isEmpty() bool { return len(m.replacements) == 0 }

func (m *maskSet) clone() maskSet { return maskSet{maps.Clone(m.replacements), m.replacer} }

// maskString returns value with the recorded texts replaced.
func (m *maskSet) maskString(value string) string {
	if replacement, ok := m.replacements[value]; ok {
		return cmp.Or(replacement, value) // a text that is extracted and then deleted from the line has only moved
	}
	if len(m.replacements) <= fewMasks && !m.occursIn(value) {
		return value
	}

	if m.replacer == nil {
		var pairs []string
		longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) }
		for _, text := range slices.SortedFunc(maps.Keys(m.replacements), longestFirst) {
			if len(text) >= minPartBytes {
				pairs = append(pairs, text, m.replacements[text])
			}
		}
		m.replacer = strings.NewReplacer(pairs...)
	}
	return m.replacer.Replace(value)
}

func (m *maskSet) occursIn(value string) bool {
	for text := range m.replacements {
		if len(text) >= minPartBytes && strings.Contains(value, text) {
			return true
		}
	}
	return false
}

// maskLabels returns lset with its values masked, except for the tenant and the labels that keep has too.
func (m *maskSet) maskLabels(lset, keep telemetry.Labels) (_ telemetry.Labels, isChanged bool) {
	b := labels.NewScratchBuilder(lset.Len())
	lset.Range(func(l labels.Label) {
		value := l.Value
		if l.Name != logs.LabelTenant && keep.Get(l.Name) != value {
			value = telemetry.Text(m.maskString(value))
		}

		isChanged = isChanged || value != l.Value
		if value != "" || l.Value == "" {
			b.Add(l.Name, value)
		}
	})

	if !isChanged {
		return lset, false
	}
	return b.Labels(), true
}

// getMaskedText is like getText for a value that becomes part of the line.
func (l *line) getMaskedText(slot int) ([]byte, bool) {
	t, ok := l.getText(slot)
	if !ok || slot == lineSlot || l.masks.isEmpty() {
		return t, ok
	}
	return []byte(l.masks.maskString(string(t))), true
}

// maskCopies masks the metadata, and the labels that stages have set. The incoming labels identify the
// source: a line that mentions its namespace must not move to another stream.
func (l *line) maskCopies() {
	if !l.masks.isEmpty() {
		l.maskCopiesExcept(l.set.source.initial.stream.Labels)
	}
}

// maskCopiesExcept masks the metadata, and the labels that are not in keep.
func (l *line) maskCopiesExcept(keep telemetry.Labels) {
	if !l.entry.Meta.IsEmpty() {
		l.entry.Meta, _ = l.masks.maskLabels(l.entry.Meta, labels.EmptyLabels())
	}

	if labels.Equal(l.set.stream.Labels, keep) {
		return
	}
	if masked, isChanged := l.masks.maskLabels(l.set.stream.Labels, keep); isChanged {
		l.set = l.set.source.internLabels(masked)
	}
}

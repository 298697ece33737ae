package process

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/linematch"
	"github.com/divvy-collector/divvy/telemetry"
)

// StructuredMetadata sets structured metadata from values and labels. The labels are removed from
// the stream.
type StructuredMetadata struct {
	Values map[string]string // source of each name; "": the value or label of the same name
	Regex  string            // matching values and labels are added under their own name
}

func (s StructuredMetadata) declareValues(n *valueUsage) {
	for name, from := range s.Values {
		n.markRead(orDefault(from, name))
	}
	n.readsAll = n.readsAll || s.Regex != ""
}

func (s StructuredMetadata) compile(b *builder) error {
	d := &metadataStage{}
	for _, name := range sortedKeys(s.Values) {
		if name == "" {
			return errors.New("values has an empty name")
		}
		from := orDefault(s.Values[name], name)
		d.list = append(d.list, metadataMapping{name, from, b.findSlot(from)})
	}

	if s.Regex != "" {
		re, err := linematch.Compile(s.Regex)
		if err != nil {
			return fmt.Errorf("regex %q: %w", s.Regex, err)
		}
		d.nameRegex = re
	}

	d.drop = staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) {
		for _, m := range d.list {
			lb.Del(m.from)
		}
		lb.Range(func(l labels.Label) {
			if d.matchesName(l.Name) {
				lb.Del(l.Name)
			}
		})
	}}

	b.addStep(d)
	return nil
}

type metadataStage struct {
	list      []metadataMapping
	nameRegex *linematch.Regexp // selects further names; may be nil
	drop      staticRelabeler   // removes the labels from the stream
}

// A metadataMapping is a metadata name and the source of its value.
type metadataMapping struct {
	name, from string
	slot       int
}

// matchesName reports whether nameRegex selects a value or label. Names with the prefix "__"
// control processing and are never selected.
func (s *metadataStage) matchesName(name string) bool {
	if s.nameRegex == nil || !s.nameRegex.MatchString(name) {
		return false
	}
	return name != "" && !strings.HasPrefix(name, "__")
}

func (s *metadataStage) processLine(l *line) verdict {
	w := l.w
	w.meta = w.meta[:0]
	l.entry.Meta.Range(func(m labels.Label) { w.meta = append(w.meta, m) })

	oldLen := len(w.meta)
	set := func(name, v string) {
		i := slices.IndexFunc(w.meta, func(m labels.Label) bool { return m.Name == name })
		if i < 0 {
			w.meta = append(w.meta, labels.Label{Name: name, Value: v})
			return
		}
		// The length does not show this change, so oldLen must differ from every length.
		oldLen = -1
		w.meta[i].Value = v
	}

	for i := range s.list {
		if v, ok := l.getText(s.list[i].slot); ok {
			set(s.list[i].name, telemetry.Text(string(v)))
		}
	}
	if s.nameRegex != nil {
		l.forEachValue(func(name string, v []byte) {
			if s.matchesName(name) {
				set(name, telemetry.Text(string(v)))
			}
		})
	}

	lset := l.set.stream.Labels
	for i := range s.list {
		if v := lset.Get(s.list[i].from); v != "" {
			set(s.list[i].name, v)
		}
	}
	if s.nameRegex != nil {
		lset.Range(func(m labels.Label) {
			if s.matchesName(m.Name) {
				set(m.Name, m.Value)
			}
		})
	}

	if len(w.meta) != oldLen {
		l.entry.Meta = labels.New(w.meta...)
	}
	clear(w.meta)

	l.maskCopies()
	return s.drop.processLine(l)
}

// StructuredMetadataDrop removes structured metadata.
type StructuredMetadataDrop struct{ Values []string }

func (s StructuredMetadataDrop) declareValues(*valueUsage) {}

func (s StructuredMetadataDrop) compile(b *builder) error {
	if len(s.Values) == 0 {
		return errors.New("values is empty: name the metadata to drop")
	}
	b.addStep(&dropMetadataStage{s.Values})
	return nil
}

type dropMetadataStage struct{ values []string }

func (s *dropMetadataStage) processLine(l *line) verdict {
	if !slices.ContainsFunc(s.values, l.entry.Meta.Has) {
		return nextStep
	}

	// A labels.Builder would also remove the empty values.
	kept := labels.NewScratchBuilder(l.entry.Meta.Len())
	l.entry.Meta.Range(func(m labels.Label) {
		if !slices.Contains(s.values, m.Name) {
			kept.Add(m.Name, m.Value)
		}
	})
	l.entry.Meta = kept.Labels()
	return nextStep
}

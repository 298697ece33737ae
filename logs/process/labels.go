package process

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// checkLabels rejects names that Loki cannot store as labels, because a single one would fail the
// whole request.
func checkLabels(names []string) error {
	for _, name := range names {
		if !isValidLabelName(name) {
			return fmt.Errorf("label %q cannot be stored: "+
				"use letters, digits and underscores, and do not start with a digit", name)
		}
	}
	return nil
}

// checkLabelsUTF8 accepts more names than checkLabels, such as service.name, because the
// lines may be sent as OTLP.
func checkLabelsUTF8(names []string) error {
	for _, name := range names {
		if name == "" || !utf8.ValidString(name) {
			return fmt.Errorf("label %q cannot be stored: a name must be valid UTF-8 and not empty", name)
		}
	}
	return nil
}

func isValidLabelName(name string) bool {
	for i, c := range []byte(name) {
		if !isLabelNameByte(c, i) {
			return false
		}
	}
	return name != ""
}

// isLabelNameByte reports whether c is valid at index i of a label name.
func isLabelNameByte(c byte, i int) bool {
	isLetter := c|0x20-'a' < 26
	isLaterDigit := i > 0 && c-'0' < 10
	return c == '_' || isLetter || isLaterDigit
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// StaticLabels sets labels to constant values. Empty values are ignored.
type StaticLabels struct{ Values map[string]string }

func (s StaticLabels) declareValues(*valueUsage) {}

func (s StaticLabels) compile(b *builder) error {
	if err := checkLabelsUTF8(sortedKeys(s.Values)); err != nil {
		return err
	}

	b.addStep(&staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) {
		for name, value := range s.Values {
			if value != "" {
				lb.Set(name, telemetry.Text(value))
			}
		}
	}})
	return nil
}

// A staticRelabeler is a stage whose label change depends only on the current labels.
type staticRelabeler struct {
	stage  int
	change func(*labels.Builder)
}

func (r *staticRelabeler) processLine(l *line) verdict {
	l.applyTransition(r.stage, l.startTransitionKey(r.stage), r)
	return nextStep
}

func (r *staticRelabeler) changeLabels(b *labels.Builder, _ *line) { r.change(b) }

// LabelDrop removes labels.
type LabelDrop struct{ Values []string }

func (d LabelDrop) declareValues(*valueUsage) {}

func (d LabelDrop) compile(b *builder) error {
	if len(d.Values) == 0 {
		return errors.New("values is empty: name the labels to drop")
	}
	b.addStep(&staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) { lb.Del(d.Values...) }})
	return nil
}

// LabelKeep removes all labels that are not listed. It keeps the tenant label, without which lines
// would go to another tenant.
type LabelKeep struct{ Values []string }

func (k LabelKeep) declareValues(*valueUsage) {}

func (k LabelKeep) compile(b *builder) error {
	if len(k.Values) == 0 {
		return errors.New("values is empty: name the labels to keep")
	}

	keep := append([]string{logs.LabelTenant}, k.Values...)
	b.addStep(&staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) { lb.Keep(keep...) }})
	return nil
}

// Labels sets labels from values. A label whose value is missing is unchanged.
type Labels struct {
	Values     map[string]string // source of each label; "": the value with its name
	SourceType string            // extracted, or structured_metadata
}

func (l Labels) declareValues(n *valueUsage) {
	if l.SourceType != sourceMetadata {
		for name, from := range l.Values {
			n.markRead(orDefault(from, name))
		}
	}
}

// Values of source_type.
const (
	sourceExtracted = "extracted"
	sourceMetadata  = "structured_metadata"
)

// orDefault returns a, or b if a is empty.
func orDefault(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func (l Labels) compile(b *builder) error {
	if l.SourceType != sourceExtracted && l.SourceType != sourceMetadata {
		return fmt.Errorf("source_type %q is unknown: use extracted or structured_metadata", l.SourceType)
	}
	if err := checkLabelsUTF8(sortedKeys(l.Values)); err != nil {
		return err
	}

	d := &labelsStage{stage: b.registerRelabeler()}
	for _, name := range sortedKeys(l.Values) {
		from := orDefault(l.Values[name], name)
		if l.SourceType == sourceMetadata {
			d.list = append(d.list, labelMapping{name: name, meta: from})
		} else {
			d.list = append(d.list, labelMapping{name: name, slot: b.findSlot(from)})
		}
	}

	b.addStep(d)
	return nil
}

type labelsStage struct {
	stage int
	list  []labelMapping
}

// A labelMapping is a label and the source of its value.
type labelMapping struct {
	name string
	meta string // name in the structured metadata; "": use slot
	slot int
}

func (s *labelsStage) processLine(l *line) verdict {
	key := l.startTransitionKey(s.stage)
	for i := range s.list {
		if s.list[i].meta != "" {
			v := l.entry.Meta.Get(s.list[i].meta)
			key = appendValue(key, v, v != "")
			continue
		}
		v, ok := l.getText(s.list[i].slot)
		key = appendValue(key, v, ok)
	}

	l.applyTransition(s.stage, key, s)
	l.maskCopies()
	return nextStep
}

func (s *labelsStage) changeLabels(b *labels.Builder, l *line) {
	for _, from := range s.list {
		if from.meta != "" {
			if v := l.entry.Meta.Get(from.meta); v != "" {
				b.Set(from.name, v)
			}
		} else if v, ok := l.getText(from.slot); ok {
			b.Set(from.name, telemetry.Text(string(v)))
		}
	}
}

// Tenant sets the tenant of lines. Exactly one field must be set. A missing or empty value leaves
// the tenant unchanged.
type Tenant struct{ Label, Source, Value string }

func (t Tenant) declareValues(n *valueUsage) {
	if t.Source != "" {
		n.markRead(t.Source)
	}
}

func (t Tenant) compile(b *builder) error {
	given := 0
	for _, v := range []string{t.Label, t.Source, t.Value} {
		if v != "" {
			given++
		}
	}

	switch {
	case given != 1:
		return errors.New("a tenant comes from one of label, source and value: set exactly one")
	case t.Source != "":
		b.addStep(&tenantStage{b.registerRelabeler(), b.findSlot(t.Source)})
	default:
		b.addStep(&staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) {
			if v := orDefault(t.Value, lb.Get(t.Label)); v != "" {
				lb.Set(logs.LabelTenant, telemetry.Text(v))
			}
		}})
	}
	return nil
}

// tenantStage sets the tenant to a value.
type tenantStage struct{ stage, slot int }

func (t *tenantStage) processLine(l *line) verdict {
	if v, ok := l.getText(t.slot); ok && len(v) > 0 {
		l.applyTransition(t.stage, appendValue(l.startTransitionKey(t.stage), v, true), t)
	}
	return nextStep
}

func (t *tenantStage) changeLabels(b *labels.Builder, l *line) {
	v, _ := l.getText(t.slot)
	b.Set(logs.LabelTenant, telemetry.Text(string(v)))
}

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

// checkLabels reports names that Loki cannot store as labels: one of them would cost every
// line of the request.
func checkLabels(names []string) error {
	for _, name := range names {
		if !legal(name) {
			return fmt.Errorf("label %q cannot be stored: use letters, digits and underscores, and do not start with a digit", name)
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

// legal reports whether name can be that of a label.
func legal(name string) bool {
	for i, c := range []byte(name) {
		if c != '_' && c|0x20-'a' >= 26 && (i == 0 || c-'0' >= 10) {
			return false
		}
	}
	return name != ""
}

// sorted returns the names of m in order.
func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// StaticLabels sets labels to values that are known at load. Empty ones are left out.
type StaticLabels struct{ Values map[string]string }

func (s StaticLabels) names(*names) {}

func (s StaticLabels) compile(b *builder) error {
	if err := checkLabelsUTF8(sorted(s.Values)); err != nil {
		return err
	}
	b.add(&fixed{b.move(), func(lb *labels.Builder) {
		for name, value := range s.Values {
			if value != "" {
				lb.Set(name, telemetry.Text(value))
			}
		}
	}})
	return nil
}

// fixed is a stage that does the same to all lines with the same labels.
type fixed struct {
	stage  int
	change func(*labels.Builder)
}

func (f *fixed) do(l *line) verdict {
	l.move(f.stage, l.moveKey(f.stage), f)
	return next
}

func (f *fixed) relabel(b *labels.Builder, _ *line) { f.change(b) }

// LabelDrop takes labels away.
type LabelDrop struct{ Values []string }

func (s LabelDrop) names(*names) {}

func (s LabelDrop) compile(b *builder) error {
	if len(s.Values) == 0 {
		return errors.New("values is empty: name the labels to drop")
	}
	b.add(&fixed{b.move(), func(lb *labels.Builder) { lb.Del(s.Values...) }})
	return nil
}

// LabelKeep takes all other labels away, but not the tenant: without it lines would go to
// somebody else.
type LabelKeep struct{ Values []string }

func (s LabelKeep) names(*names) {}

func (s LabelKeep) compile(b *builder) error {
	if len(s.Values) == 0 {
		return errors.New("values is empty: name the labels to keep")
	}
	keep := append([]string{logs.LabelTenant}, s.Values...)
	b.add(&fixed{b.move(), func(lb *labels.Builder) { lb.Keep(keep...) }})
	return nil
}

// Labels makes labels of values. A label whose value is missing stays as it is.
type Labels struct {
	Values     map[string]string // source of each label; "": the value with its name
	SourceType string            // extracted, or structured_metadata
}

func (s Labels) names(n *names) {
	if s.SourceType != metadata {
		for name, from := range s.Values {
			n.reads(or(from, name))
		}
	}
}

// Where stages read values.
const (
	extracts = "extracted"
	metadata = "structured_metadata"
)

// or returns a, or b if a is empty.
func or(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func (s Labels) compile(b *builder) error {
	if s.SourceType != extracts && s.SourceType != metadata {
		return fmt.Errorf("source_type %q is unknown: use extracted or structured_metadata", s.SourceType)
	}
	if err := checkLabelsUTF8(sorted(s.Values)); err != nil {
		return err
	}
	d := &setLabels{stage: b.move()}
	for _, name := range sorted(s.Values) {
		from := or(s.Values[name], name)
		if s.SourceType == metadata {
			d.list = append(d.list, setLabel{name: name, meta: from})
		} else {
			d.list = append(d.list, setLabel{name: name, slot: b.slot(from)})
		}
	}
	b.add(d)
	return nil
}

// setLabels sets labels to values of the line.
type setLabels struct {
	stage int
	list  []setLabel
}

// setLabel is a label and where its value comes from.
type setLabel struct {
	name string
	meta string // name in the structured metadata; "": slot counts
	slot int
}

func (s *setLabels) do(l *line) verdict {
	key := l.moveKey(s.stage)
	for i := range s.list {
		if s.list[i].meta != "" {
			v := l.entry.Meta.Get(s.list[i].meta)
			key = appendValue(key, v, v != "")
			continue
		}
		v, ok := l.text(s.list[i].slot)
		key = appendValue(key, v, ok)
	}
	l.move(s.stage, key, s)
	return next
}

func (s *setLabels) relabel(b *labels.Builder, l *line) {
	for _, from := range s.list {
		if from.meta != "" {
			if v := l.entry.Meta.Get(from.meta); v != "" {
				b.Set(from.name, v)
			}
		} else if v, ok := l.text(from.slot); ok {
			b.Set(from.name, telemetry.Text(string(v)))
		}
	}
}

// Tenant sets the tenant that lines belong to. One of its three is set. A value that is
// missing or empty leaves the tenant as it is.
type Tenant struct{ Label, Source, Value string }

func (s Tenant) names(n *names) {
	if s.Source != "" {
		n.reads(s.Source)
	}
}

func (s Tenant) compile(b *builder) error {
	given := 0
	for _, v := range []string{s.Label, s.Source, s.Value} {
		if v != "" {
			given++
		}
	}
	switch {
	case given != 1:
		return errors.New("a tenant comes from one of label, source and value: set exactly one")
	case s.Source != "":
		b.add(&tenant{b.move(), b.slot(s.Source)})
	default:
		b.add(&fixed{b.move(), func(lb *labels.Builder) {
			if v := or(s.Value, lb.Get(s.Label)); v != "" {
				lb.Set(logs.LabelTenant, telemetry.Text(v))
			}
		}})
	}
	return nil
}

// tenant sets the tenant to a value.
type tenant struct{ stage, slot int }

func (t *tenant) do(l *line) verdict {
	if v, ok := l.text(t.slot); ok && len(v) > 0 {
		l.move(t.stage, appendValue(l.moveKey(t.stage), v, true), t)
	}
	return next
}

func (t *tenant) relabel(b *labels.Builder, l *line) {
	v, _ := l.text(t.slot)
	b.Set(logs.LabelTenant, telemetry.Text(string(v)))
}

package process

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/regex"
	"github.com/divvy-collector/divvy/telemetry"
)

// StructuredMetadata makes structured metadata of values, and of labels, which it takes out
// of the stream.
type StructuredMetadata struct {
	Values map[string]string // source of each name; "": what has the same name
	Regex  string            // names of values and labels that are taken under their own name
}

func (s StructuredMetadata) names(n *names) {
	for name, from := range s.Values {
		n.reads(or(from, name))
	}
	n.all = n.all || s.Regex != ""
}

func (s StructuredMetadata) compile(b *builder) error {
	d := &setMetadata{}
	for _, name := range sorted(s.Values) {
		if name == "" {
			return errors.New("values has an empty name")
		}
		from := or(s.Values[name], name)
		d.list = append(d.list, setMeta{name, from, b.slot(from)})
	}
	if s.Regex != "" {
		re, err := regex.Compile(s.Regex)
		if err != nil {
			return fmt.Errorf("regex %q: %w", s.Regex, err)
		}
		d.others = re
	}
	d.drop = fixed{b.move(), func(lb *labels.Builder) {
		for _, m := range d.list {
			lb.Del(m.from)
		}
		lb.Range(func(l labels.Label) {
			if d.matches(l.Name) {
				lb.Del(l.Name)
			}
		})
	}}
	b.add(d)
	return nil
}

// setMetadata is StructuredMetadata, compiled.
type setMetadata struct {
	list   []setMeta
	others *regex.Regexp // names to take besides; nil: none
	drop   fixed         // takes the labels out of the stream
}

// setMeta is a name and where its value comes from.
type setMeta struct {
	name, from string
	slot       int
}

// matches reports whether something is taken under its own name. What steers the way of the
// line stays.
func (s *setMetadata) matches(name string) bool {
	return s.others != nil && s.others.MatchString(name) && name != "" && !(len(name) > 1 && name[:2] == "__")
}

func (s *setMetadata) do(l *line) verdict {
	w := l.w
	w.meta = w.meta[:0]
	l.entry.Meta.Range(func(m labels.Label) { w.meta = append(w.meta, m) })
	had := len(w.meta)
	set := func(name, v string) {
		i := slices.IndexFunc(w.meta, func(m labels.Label) bool { return m.Name == name })
		if i < 0 {
			w.meta = append(w.meta, labels.Label{Name: name, Value: v})
			return
		}
		had = -1
		w.meta[i].Value = v
	}
	for i := range s.list {
		if v, ok := l.text(s.list[i].slot); ok {
			set(s.list[i].name, telemetry.Text(string(v)))
		}
	}
	if s.others != nil {
		l.Each(func(name string, v []byte) {
			if s.matches(name) {
				set(name, telemetry.Text(string(v)))
			}
		})
	}
	own := l.set.stream.Labels
	for i := range s.list {
		if v := own.Get(s.list[i].from); v != "" {
			set(s.list[i].name, v)
		}
	}
	if s.others != nil {
		own.Range(func(m labels.Label) {
			if s.matches(m.Name) {
				set(m.Name, m.Value)
			}
		})
	}
	if len(w.meta) != had {
		l.entry.Meta = labels.New(w.meta...)
	}
	clear(w.meta)
	return s.drop.do(l)
}

// StructuredMetadataDrop takes structured metadata away.
type StructuredMetadataDrop struct{ Values []string }

func (s StructuredMetadataDrop) names(*names) {}

func (s StructuredMetadataDrop) compile(b *builder) error {
	if len(s.Values) == 0 {
		return errors.New("values is empty: name the metadata to drop")
	}
	b.add(&dropMetadata{s.Values})
	return nil
}

type dropMetadata struct{ values []string }

func (s *dropMetadata) do(l *line) verdict {
	if slices.ContainsFunc(s.values, l.entry.Meta.Has) {
		l.entry.Meta = labels.NewBuilder(l.entry.Meta).Del(s.values...).Labels()
	}
	return next
}

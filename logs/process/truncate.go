package process

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
)

func (t Truncate) compile(b *builder) error {
	if len(t.Rules) == 0 {
		return errors.New("there is no rule: write one with a limit")
	}

	d := &truncateStage{slot: b.findSlot(truncatedValue)}
	for _, r := range t.Rules {
		if r.Limit <= int64(len(r.Suffix)) {
			return fmt.Errorf("limit is %d bytes, which leaves no room for anything but the suffix %q",
				r.Limit, r.Suffix)
		}

		c := compiledRule{limit: int(r.Limit), suffix: r.Suffix, sourceType: r.SourceType, sources: r.Sources}
		switch r.SourceType {
		case "line", sourceMetadata:
		case "label":
			c.labels = &staticRelabeler{b.registerRelabeler(), c.truncateLabels}
		case sourceExtracted:
			for slot, name := range b.values[:b.numRead] {
				if c.appliesTo(name) {
					c.slots = append(c.slots, slot)
				}
			}
		default:
			return fmt.Errorf("source_type %q is unknown: use line, label, structured_metadata or extracted",
				r.SourceType)
		}

		if b.p != nil {
			c.count = b.p.metrics.truncated.WithLabelValues(r.SourceType)
		}
		d.rules = append(d.rules, c)
	}

	b.addStep(d)
	return nil
}

type truncateStage struct {
	rules []compiledRule
	slot  int // of truncatedValue
}

// A compiledRule is a compiled TruncateRule.
type compiledRule struct {
	limit      int
	suffix     string
	sourceType string
	sources    []string
	labels     *staticRelabeler // for labels
	slots      []int            // for values
	count      prometheus.Counter
}

// appliesTo reports whether the rule covers the named label or value.
func (c *compiledRule) appliesTo(name string) bool {
	if len(c.sources) == 0 {
		return !strings.HasPrefix(name, "__")
	}
	return slices.Contains(c.sources, name)
}

func (t *truncateStage) processLine(l *line) verdict {
	var sourceTypes []string
	for i := range t.rules {
		c := &t.rules[i]
		if c.apply(l) && !slices.Contains(sourceTypes, c.sourceType) {
			sourceTypes = append(sourceTypes, c.sourceType)
		}
	}

	if sourceTypes != nil {
		slices.Sort(sourceTypes)
		l.setValue(t.slot, value{kind: kindString, text: []byte(strings.Join(sourceTypes, ","))})
	}
	return nextStep
}

// apply applies the rule to l and reports whether it truncated any text.
func (c *compiledRule) apply(l *line) (truncated bool) {
	cutText := func(t []byte) []byte {
		short, cut := truncateText(t, c.limit, c.suffix)
		if cut {
			truncated = true
			c.count.Inc()
		}
		return short
	}

	switch c.sourceType {
	case "line":
		l.entry.Line = cutText(l.entry.Line)
	case "label":
		before := l.set
		c.labels.processLine(l)
		truncated = l.set != before
		if truncated {
			c.count.Inc()
		}
	case sourceMetadata:
		b := labels.NewBuilder(l.entry.Meta)
		l.entry.Meta.Range(func(m labels.Label) {
			if c.appliesTo(m.Name) && len(m.Value)+len(c.suffix) > c.limit {
				b.Set(m.Name, string(cutText([]byte(m.Value))))
			}
		})
		if truncated {
			l.entry.Meta = b.Labels()
		}
	case sourceExtracted:
		for _, slot := range c.slots {
			if t, ok := l.getText(slot); ok {
				if short := cutText(t); len(short) != len(t) || string(short) != string(t) {
					l.vals[slot] = value{kind: kindString, text: short}
				}
			}
		}
	}
	return truncated
}

func (c *compiledRule) truncateLabels(b *labels.Builder) {
	b.Range(func(l labels.Label) {
		if c.appliesTo(l.Name) {
			if short, cut := truncateText([]byte(l.Value), c.limit, c.suffix); cut {
				b.Set(l.Name, string(short))
			}
		}
	})
}

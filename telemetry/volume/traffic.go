package volume

import (
	"cmp"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"
)

// Traffic counts the items of one signal by their labels. The zero value is ready, and is safe for
// concurrent use.
type Traffic struct{ window slidingWindow[labels.Labels] }

// Add counts items. It keeps lset.
func (t *Traffic) Add(lset labels.Labels, items, bytes int) {
	t.window.add(time.Now(), lset, int(lset.ByteSize()), Amount{Count: int64(items), Bytes: int64(bytes)})
}

// AddTraffic adds a row for each label of the selected items, except for internal labels.
func (b *Builder) AddTraffic(signal string, traffic *Traffic) {
	by := ByService
	wanted := b.query.By
	if signal == Lines {
		by = ByStream
	} else if wanted == serviceAttribute {
		wanted = ByService
	}
	t := b.openTable(signal, cmp.Or(wanted, by))

	sums, total := traffic.window.readSums(b)
	if len(b.selector) == 0 {
		t.total = t.total.plus(total)
	}

	byLabel := map[labels.Label]Amount{}
	for lset, a := range sums {
		if !b.selectsTraffic(signal, lset) {
			continue
		}
		if len(b.selector) > 0 {
			t.total = t.total.plus(a)
		}
		lset.Range(func(l labels.Label) {
			if !strings.HasPrefix(l.Name, "__") {
				byLabel[l] = byLabel[l].plus(a)
			}
		})
	}

	names := labelTally{}
	for l, a := range byLabel {
		if wanted == "" || wanted == l.Name {
			t.addRow(labels.New(l), a)
		}
		if signal == Lines {
			names.addValue([]byte(l.Name), []byte(l.Value), a.Count)
		}
	}
	names.addToBuilder(b, signal)
}

// serviceAttribute is another name of the label service of OTLP.
const serviceAttribute = "service.name"

func (b *Builder) selectsTraffic(signal string, lset labels.Labels) bool {
	if signal != Lines && len(b.selector) > 0 {
		lset = labels.NewBuilder(lset).Set(serviceAttribute, lset.Get(ByService)).Labels()
	}
	return b.selector.Matches(lset)
}

// A labelTally counts values by the name of their label.
type labelTally map[string]*Label

// addValue must be called once for each value.
func (t labelTally) addValue(name, value []byte, items int64) {
	l := t[string(name)]
	if l == nil {
		l = &Label{Name: string(name)}
		t[l.Name] = l
	}

	l.Values++
	l.Count += items
	l.Sketch = append(l.Sketch, xxhash.Sum64(value))
	if len(l.Sketch) >= 8*sketchSize {
		l.Sketch = newSketch(l.Sketch)
	}
}

func (t labelTally) addToBuilder(b *Builder, signal string) {
	for _, l := range t {
		l.Signal = signal
		l.Sketch = newSketch(l.Sketch)
		b.addLabel(*l)
	}
}

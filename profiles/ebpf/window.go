package ebpf

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"time"

	"github.com/google/pprof/profile"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
)

// A profileType names a kind of profile and its values.
type profileType struct {
	name, sampleType, unit string
	period                 int64
}

type frame struct {
	function, file string
	line           int64
}

// A sample is one stack of a target.
type sample struct {
	target    labels.Labels
	kind      profileType
	stack     []frame // the leaf first
	value     int64
	pid, comm string // labels of the sample; may be empty
}

// A window sums the samples of one interval.
type window struct {
	start    time.Time
	memory   *memory.Account
	builders map[seriesKey]*profileBuilder
}

type seriesKey struct {
	labels string
	kind   profileType
}

// A profileBuilder makes the profile of one series.
type profileBuilder struct {
	labels    labels.Labels
	profile   profile.Profile
	locations map[frame]*profile.Location
	samples   map[string]*profile.Sample // by labels and location IDs
}

// The memory of the parts of a profile.
const (
	locationBytes = 400
	sampleBytes   = 300
)

func newWindow(start time.Time, account *memory.Account) *window {
	return &window{start, account, map[seriesKey]*profileBuilder{}}
}

// addSample adds a sample, unless its stack is new and the memory budget is used up.
func (w *window) addSample(s sample) {
	b := w.getOrCreateBuilder(s)
	key := []byte(s.pid + "\x00" + s.comm + "\x00")
	stack := make([]*profile.Location, len(s.stack))
	for i, f := range s.stack {
		stack[i] = b.locations[f]
		if stack[i] == nil {
			if w.memory.AdmitSeries(locationBytes) != nil {
				return
			}
			stack[i] = b.addLocation(f)
		}
		key = binary.AppendUvarint(key, stack[i].ID)
	}

	if known := b.samples[string(key)]; known != nil {
		known.Value[0] += s.value
		return
	}
	if w.memory.AdmitSeries(sampleBytes+10*len(stack)) != nil {
		return
	}

	added := &profile.Sample{
		Location: stack,
		Value:    []int64{s.value},
		Label:    map[string][]string{"pid": {s.pid}, "comm": {s.comm}},
	}
	maps.DeleteFunc(added.Label, func(_ string, values []string) bool { return values[0] == "" })
	b.samples[string(key)] = added
	b.profile.Sample = append(b.profile.Sample, added)
}

func (w *window) getOrCreateBuilder(s sample) *profileBuilder {
	key := seriesKey{string(s.target.Bytes(nil)), s.kind}
	if b := w.builders[key]; b != nil {
		return b
	}

	name := cmp.Or(s.target.Get(profiles.LabelName), s.kind.name)
	valueType := &profile.ValueType{Type: s.kind.sampleType, Unit: s.kind.unit}
	b := &profileBuilder{
		labels: labels.NewBuilder(s.target).Set(profiles.LabelName, name).Labels(),
		profile: profile.Profile{
			SampleType: []*profile.ValueType{valueType},
			PeriodType: valueType,
			Period:     s.kind.period,
			Mapping:    []*profile.Mapping{{ID: 1, HasFunctions: true}},
			TimeNanos:  w.start.UnixNano(),
		},
		locations: map[frame]*profile.Location{},
		samples:   map[string]*profile.Sample{},
	}
	w.builders[key] = b
	return b
}

func (b *profileBuilder) addLocation(f frame) *profile.Location {
	p := &b.profile
	id := uint64(len(b.locations) + 1)
	function := &profile.Function{ID: id, Name: telemetry.Text(f.function), Filename: telemetry.Text(f.file)}
	location := &profile.Location{ID: id, Mapping: p.Mapping[0], Line: []profile.Line{{Function: function, Line: f.line}}}

	p.Function = append(p.Function, function)
	p.Location = append(p.Location, location)
	b.locations[f] = location
	return location
}

// encodeProfiles returns the profiles of a window that ends at the given time.
func (w *window) encodeProfiles(end time.Time) (list []profiles.Profile) {
	for _, b := range w.builders {
		var raw bytes.Buffer
		b.profile.DurationNanos = int64(end.Sub(w.start))
		_ = b.profile.Write(&raw) // a Buffer cannot fail
		list = append(list, profiles.Profile{Labels: b.labels, Raw: raw.Bytes(), At: end})
	}
	return list
}

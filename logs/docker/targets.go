package docker

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// Labels of targets and lines.
const (
	labelID     = "__meta_docker_container_id"
	labelName   = "__meta_docker_container_name"
	labelStream = "__meta_docker_container_log_stream" // stdout or stderr
)

// A Target is a container whose log is to be read.
type Target struct {
	ID      string
	Labels  telemetry.Labels         // the discovered and the common labels
	Streams [numStreams]*logs.Stream // of stdout and stderr; nil: the rules drop its lines
}

// Targets returns the containers of list without duplicates; discovery yields a target for each
// port and network. The labels in common override a target's own. The rules see all labels,
// including the name of the stream.
func Targets(list []telemetry.Target, common map[string]string, rules []*relabel.Config) []Target {
	first := map[string]telemetry.Target{}
	var order []string
	for _, t := range list {
		id := t.Get(labelID)
		if id == "" || len(id) > maxIDBytes {
			continue
		}

		known, ok := first[id]
		if !ok {
			order = append(order, id)
		}
		if !ok || labels.Compare(t, known) < 0 { // the choice must not depend on the order
			first[id] = t
		}
	}

	out := make([]Target, 0, len(order))
	for _, id := range order {
		b := labels.NewBuilder(first[id])
		for name, value := range common {
			b.Set(name, telemetry.Text(value))
		}

		t := Target{ID: id, Labels: b.Labels()}
		for i, name := range []string{"stdout", "stderr"} {
			t.Streams[i] = relabelStream(t.Labels, name, rules)
		}
		out = append(out, t)
	}
	return out
}

// relabelStream applies the rules to one stream of a target. It returns nil if they drop it.
func relabelStream(target telemetry.Labels, name string, rules []*relabel.Config) *logs.Stream {
	b := labels.NewBuilder(target)
	b.Set(labelStream, name)
	if !relabel.ProcessBuilder(b, rules...) {
		return nil
	}

	b.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") && l.Name != logs.LabelTenant {
			b.Del(l.Name)
		}
	})
	return &logs.Stream{Labels: b.Labels()}
}

// reuseStreams returns t with the streams of before whose labels are unchanged, because later
// stages identify streams by pointer.
func (t Target) reuseStreams(before *Target) Target {
	for i, s := range t.Streams {
		if old := before.Streams[i]; s != nil && old != nil && labels.Equal(s.Labels, old.Labels) {
			t.Streams[i] = old
		}
	}
	return t
}

// mergesStreams reports whether stdout and stderr of t have the same labels.
func (t Target) mergesStreams() bool {
	a, b := t.Streams[0], t.Streams[1]
	return a != nil && b != nil && labels.Equal(a.Labels, b.Labels)
}

// IsBare reports whether lines of t have no labels.
func (t Target) IsBare() bool {
	return slices.ContainsFunc(t.Streams[:], func(s *logs.Stream) bool { return s != nil && s.Labels.IsEmpty() })
}

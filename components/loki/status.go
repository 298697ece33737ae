package loki

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// This file implements component.Reader and component.LossReporter for the components of this package.

// Sources returns the files, the directories that cannot be searched, and the patterns without files.
func (f *sourceFile) Sources() []status.Source {
	all := f.tailer.Status()
	list := make([]status.Source, len(all))
	for i, s := range all {
		list[i] = status.Source{
			Name:  telemetry.Text(s.Path),
			Open:  s.Running,
			Lines: s.Lines,
			Lag:   s.BehindFor,
			Bytes: s.Behind,

			Labels:    s.Labels,
			IsFile:    true,
			IsMissing: s.Missing && !s.Running,
		}

		switch {
		case s.OnPurpose:
			list[i].Skipped = s.Problem
		case s.Problem != "":
			list[i].Err = s.Problem
		case s.Missing && !s.Running:
			list[i].Skipped = "the file does not exist; it is read as soon as it does"
		}
	}
	return slices.Concat(list, f.finder.FailingSources(), f.finder.Found().Unmatched)
}

// Notes reports the files that have never existed, whose paths may be misspelled.
func (f *sourceFile) Notes() []string {
	paths := f.tailer.ListNeverFound()
	switch len(paths) {
	case 0:
		return nil
	case 1:
		return []string{"the file " + telemetry.Text(paths[0]) + " does not exist: check __path__"}
	}
	return []string{fmt.Sprintf("%d files do not exist, such as %s: check __path__", len(paths), telemetry.Text(paths[0]))}
}

// Losses counts the unread bytes of deleted files.
func (f *sourceFile) Losses() []status.Loss { return CollectLosses(f.tailer.Losses()) }

// Sources returns the journal.
func (j *sourceJournal) Sources() []status.Source {
	s := j.journal.Status()
	source := status.Source{
		Name:  "journal",
		Open:  s.Files > 0,
		Lines: s.Lines,
		Lag:   ComputeLag(s.Waiting),
		Bytes: s.Unread,
	}
	if s.Err != nil {
		source.Err = s.Err.Error()
	}
	return []status.Source{source}
}

// Losses counts the entries that produced no line or an incomplete one.
func (j *sourceJournal) Losses() []status.Loss { return CollectLosses(j.journal.Losses()) }

// Sources returns the listeners.
func (s *sourceSyslog) Sources() (list []status.Source) {
	for _, l := range s.listeners.Load() {
		st := l.Status()
		list = append(list, status.Source{
			Name:  l.args.Protocol + " " + st.Address,
			Open:  st.Ready,
			Lines: st.Lines,
			Lag:   ComputeLag(st.Waiting),
			Err:   st.Problem,
		})
	}
	return list
}

// Losses counts dropped and truncated messages.
func (s *sourceSyslog) Losses() []status.Loss { return CollectLosses(s.metrics.Losses()) }

// Sources returns the server.
func (s *sourceAPI) Sources() []status.Source {
	lines, waiting := s.receiver.Status()
	source := s.Server.DescribeSource(lines)
	source.Lag = ComputeLag(waiting)
	return []status.Source{source}
}

// Losses counts rejected and dropped lines.
func (s *sourceAPI) Losses() []status.Loss { return CollectLosses(s.receiver.Losses()) }

// Losses counts the lines that stages have dropped.
func (p *lokiProcess) Losses() []status.Loss {
	list := CollectLosses(map[string]prometheus.Collector{"": p.pipeline.Dropped()})
	for i := range list {
		list[i] = status.Loss{Reason: "stage " + list[i].Reason, Count: list[i].Count, Wanted: true}
	}
	return list
}

// Losses counts the lines that the rules have dropped.
func (r *lokiRelabel) Losses() []status.Loss {
	return CollectLosses(map[string]prometheus.Collector{"rules": r.rules.Dropped()})
}

// ComputeLag returns the time since t, or 0 for the zero time.
func ComputeLag(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(0, time.Since(t))
}

// CollectLosses returns the non-zero values of counters. The reason of a loss is the value of the
// counter's only label or, without a label, the counter's key in the map.
func CollectLosses(counters map[string]prometheus.Collector) (list []status.Loss) {
	for _, reason := range slices.Sorted(maps.Keys(counters)) {
		for c := range supervise.Iterate(counters[reason].Collect) {
			var m dto.Metric
			if c.Write(&m) != nil || m.GetCounter().GetValue() < 1 {
				continue
			}

			if len(m.GetLabel()) > 0 {
				reason = m.GetLabel()[0].GetValue()
			}
			l := status.Loss{Reason: reason, Count: int64(m.GetCounter().GetValue()), Wanted: reason == "rules"}
			switch reason {
			case "deleted_files":
				l.Unit = "bytes"
			case "kernel":
				l.Unit = "messages"
			case "rotated", "removed":
				l.Unit = "logs"
			}
			list = append(list, l)
		}
	}
	return list
}

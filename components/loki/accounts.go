package loki

import (
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The sources implement component.Accountant with the lines that they do not forward.

func (f *sourceFile) ListCounts() []accounting.Entry    { return ConvertLosses(f.Losses()) }
func (j *sourceJournal) ListCounts() []accounting.Entry { return ConvertLosses(j.Losses()) }
func (s *sourceSyslog) ListCounts() []accounting.Entry  { return ConvertLosses(s.Losses()) }
func (s *sourceAPI) ListCounts() []accounting.Entry     { return ConvertLosses(s.Losses()) }
func (s *sourceGELF) ListCounts() []accounting.Entry    { return ConvertLosses(s.Losses()) }

// ConvertLosses returns an entry for each unit, with all its reasons.
func ConvertLosses(losses []status.Loss) []accounting.Entry {
	list := []accounting.Entry{{Unit: accounting.Lines}}

	slices.SortFunc(losses, func(a, b status.Loss) int { return strings.Compare(a.Reason, b.Reason) })
	for _, l := range losses {
		unit := accounting.Unit(l.Units())
		i := slices.IndexFunc(list, func(e accounting.Entry) bool { return e.Unit == unit })
		if i < 0 {
			i = len(list)
			list = append(list, accounting.Entry{Unit: unit})
		}

		e := &list[i]
		switch {
		// The journal's rules drop by removing all labels.
		case l.Wanted, l.Reason == "empty_labels", l.Reason == "no_message":
			e.Dropped += l.Count
			continue
		case l.Reason == "too_long":
			e.Errors += l.Count
		default:
			e.Failed += l.Count
		}
		e.Failure.Error = strings.TrimPrefix(e.Failure.Error+"; "+l.Units()+" "+l.Text(), "; ")
	}
	return list
}

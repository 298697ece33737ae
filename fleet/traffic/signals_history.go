package traffic

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A savedHistory is the history of signals that a node keeps across a restart.
type savedHistory struct {
	Since   time.Time           `json:"since"` // from when it is complete
	Stopped time.Time           `json:"stopped"`
	Signals []accounting.Signal `json:"signals"`
	Sizes   []clusterSize       `json:"sizes"`
	Config  string              `json:"config,omitempty"` // hash of the last configuration
	Copies  []historyCopy       `json:"copies,omitempty"`
}

// maxDowntime is the age at which a savedHistory is ignored. After a shorter time, the node is assumed
// to have had no items since it stopped.
const maxDowntime = 10 * time.Minute

// EncodeHistory returns Config.History for the next process. The components must have stopped.
func (m *Meter) EncodeHistory() ([]byte, error) {
	now := m.cfg.Now()
	end := now.Truncate(accounting.ShortInterval).Add(accounting.ShortInterval)
	own := m.sumLocalSignals(accounting.Query{End: end})

	h := savedHistory{Since: own.Since, Stopped: now, Signals: own.Signals, Sizes: own.Sizes, Copies: own.Copies}
	if m.cfg.ConfigHash != nil {
		h.Config = m.cfg.ConfigHash()
	}
	return json.Marshal(h)
}

// EncodeCheckpoint returns Config.History for the next process, in case this one crashes. It has only
// copies, because the next process cannot continue a history whose end is missing.
func (m *Meter) EncodeCheckpoint() ([]byte, error) {
	q := accounting.Query{}.Normalize(m.cfg.Now())
	own := m.sumLocalSignals(q)
	return json.Marshal(savedHistory{Copies: append(own.Copies, newHistoryCopy(m.cfg.Self, own, q.End))})
}

// decodeHistory returns a history that begins now if data is empty, damaged or out of date.
func decodeHistory(data []byte, now time.Time) savedHistory {
	var h savedHistory
	if err := json.Unmarshal(data, &h); err != nil {
		return savedHistory{Since: now}
	}

	downtime := now.Sub(h.Stopped)
	if downtime < 0 || downtime > maxDowntime {
		return savedHistory{Since: now, Copies: h.Copies}
	}
	return h
}

// A clusterSize is the number of nodes that served in an interval.
type clusterSize struct {
	At    int64 `json:"at"` // its end, in Unix seconds
	Nodes int   `json:"nodes"`
}

// listClusterSizes returns the size of the cluster in each interval for which this node has a history,
// and in which it served.
func (m *Meter) listClusterSizes(end time.Time) (list []clusterSize) {
	view := m.historyView()
	for _, i := range accounting.ListIntervals(end) {
		saved := slices.IndexFunc(m.earlier.Sizes, func(s clusterSize) bool { return s.At == i.At.Unix() })
		serving := listServing(view, i)

		switch {
		case i.Start().Before(m.earlier.Since):
		case saved >= 0:
			list = append(list, m.earlier.Sizes[saved])
		case slices.Contains(serving, m.cfg.Self):
			list = append(list, clusterSize{i.At.Unix(), len(serving)})
		}
	}
	return list
}

// listServing returns the names of the nodes that served in any part of an interval.
func listServing(view owner.View, i accounting.Interval) (names []string) {
	for _, m := range view.Members() { // sorted by name
		if m.Serves(i.Start()) || i.Contains(m.From) {
			names = append(names, m.Name)
		}
	}
	return slices.Compact(names)
}

// markMissing sets the share of missing nodes in each point, from the sizes that all nodes report.
func markMissing(signals []accounting.Signal, sizes []clusterSize) {
	reported := map[int64]int{}
	expected := map[int64]int{}
	for _, s := range sizes {
		reported[s.At]++
		expected[s.At] = max(expected[s.At], s.Nodes)
	}

	for _, s := range signals {
		for i, p := range s.History {
			at := p.At.Unix()
			if reported[at] < expected[at] {
				s.History[i].Missing = float64(expected[at]-reported[at]) / float64(expected[at])
			}
		}
	}
}

package series

import (
	"math"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// A summary describes the samples of a series in constant space. Times are in Unix ms.
type summary struct {
	labels      labels.Labels
	first, last int64
	maxGap      int64
	count       int
	value       float64 // the latest
	changes     int     // of the value
	zeros       int     // samples with the value 0
	isHistogram bool
	isNoisy     bool // the value changed repeatedly before the trial
}

func (s *summary) add(t int64, v float64, isHistogram bool) {
	switch {
	case s.count == 0:
		s.first = t
	case t <= s.last: // a target with its own timestamps repeats samples
		return
	default:
		s.maxGap = max(s.maxGap, t-s.last)
		if !isSameValue(v, s.value) {
			s.changes++
		}
	}

	if v == 0 {
		s.zeros++
	}

	s.count++
	s.last = t
	s.value = v
	s.isHistogram = isHistogram
}

func (s *summary) name() string     { return s.labels.Get(nameLabel) }
func (s *summary) instance() string { return s.labels.Get(instanceLabel) }
func (s *summary) span() int64      { return s.last - s.first }

func (s *summary) spanIn(p period) int64 { return min(s.last, p.end) - max(s.first, p.start) }

// step returns the mean time between samples, or 0 for a single sample.
func (s *summary) step() int64 { return s.span() / int64(max(s.count-1, 1)) }

// size estimates the bytes of s and of its entry in a map.
func (s *summary) size() int { return int(s.labels.ByteSize()) + 150 }

// isReport reports whether a collector writes the series even if the scrape fails.
func (s *summary) isReport() bool { return s.name() == "up" || strings.HasPrefix(s.name(), "scrape_") }

// hasSampleDuring reports whether s certainly has a sample between the first and last ones of other.
func (s *summary) hasSampleDuring(other *summary) bool {
	if s.first < other.first && other.last < s.last {
		return other.span() >= s.maxGap
	}
	return s.first <= other.last && other.first <= s.last
}

func (s *summary) String() string { return s.name() + removeLabels(s.labels, nameLabel).String() }

func compareLabels(a, b *summary) int { return labels.Compare(a.labels, b.labels) }

// isSameValue allows for VictoriaMetrics, which keeps 12 significant digits.
func isSameValue(a, b float64) bool {
	areNaN := math.IsNaN(a) && math.IsNaN(b)
	return a == b || areNaN || math.Abs(a-b) < 1e-11*math.Abs(a)
}

func partition(list []*summary, test func(*summary) bool) (passed, failed []*summary) {
	for _, s := range list {
		if test(s) {
			passed = append(passed, s)
		} else {
			failed = append(failed, s)
		}
	}
	return passed, failed
}

func collectValues(list []*summary, label string) map[string]bool {
	values := map[string]bool{}
	for _, s := range list {
		values[s.labels.Get(label)] = true
	}
	return values
}

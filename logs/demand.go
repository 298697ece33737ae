package logs

import "github.com/divvy-collector/divvy/telemetry"

// A Demander is a Sink that may need a pause, or that forwards to such a sink.
type Demander interface {
	// FindDemand does not block. Append accepts lines regardless of its result.
	FindDemand() telemetry.Demand
}

// FindDemand returns the Demand of s. A sink that is not a Demander always needs data.
func FindDemand(s Sink) telemetry.Demand {
	if d, ok := s.(Demander); ok {
		return d.FindDemand()
	}
	return telemetry.NeedsData
}

// FindDemand implements Demander.
func (f *fanout) FindDemand() (d telemetry.Demand) {
	for _, s := range f.sinks {
		d = max(d, FindDemand(s))
	}
	return d
}

// FindDemand implements Demander.
func (s branchSink) FindDemand() telemetry.Demand { return FindDemand(s.next) }

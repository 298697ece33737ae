package telemetry

// A Demand tells a source that can read its data again whether to pause. It passes against the flow
// of data. The Demand of several destinations is the greatest of theirs, so a full queue pauses a source
// only if no other destination would wait for it.
type Demand uint8

// The demands, in ascending order.
const (
	NoDemand   Demand = iota // a pause does no harm, and is not needed
	NeedsPause               // a queue would soon drop its oldest data
	NeedsData                // a pause would stall a working destination
)

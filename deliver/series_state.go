package deliver

// A seriesState is the state of one series. The package comment explains the states and draws
// their transitions.
type seriesState uint8

const (
	healthy seriesState = iota
	warned
	queued
	unsure
	rejected
	contested
	numSeriesStates
)

// isDiverted reports whether the pieces of the series go to the side queue.
func (s seriesState) isDiverted() bool { return s >= queued }

// A seriesEvent is the result of a request for one series.
type seriesEvent uint8

const (
	onRejection seriesEvent = iota // rejected alone, or the receiver fails on it
	onRepeat                       // out of order, possibly because of an earlier request of this node
	onConflict                     // a duplicate or out of order, because of another writer
	onDeferral                     // a search has ended before it reached the series
	onDoubt                        // the same, and the receiver may have some of the pieces
	onAccept                       // a piece is accepted
	onEmpty                        // no piece waits any more
	numSeriesEvents
)

// transitions has the next state, by state and event.
var transitions = [numSeriesStates][numSeriesEvents]seriesState{
	//          rejection repeat     conflict   deferral   doubt      accept   empty
	healthy:   {warned, warned, warned, queued, unsure, healthy, healthy},
	warned:    {rejected, unsure, contested, queued, unsure, warned, warned},
	queued:    {rejected, unsure, contested, queued, unsure, queued, healthy},
	unsure:    {rejected, unsure, contested, unsure, unsure, queued, unsure},
	rejected:  {rejected, unsure, contested, rejected, unsure, queued, rejected},
	contested: {rejected, contested, contested, contested, contested, queued, contested},
}

// The lane of a record in the side queue is the state of its series when it was written, or the
// type of a marker. The values are those of the released builds, which read them as bits.
const (
	queuedLane    = 0
	rejectedLane  = 1
	unsureLane    = 2
	contestedLane = 4 | rejectedLane

	settledMarker = 8                 // the series is settled up to this piece
	sentMarker    = settledMarker | 1 // the series was sent up to this piece

	suspectedLane = 32 // written only by a1fd3128, for a contested series
)

func isMarker(lane uint16) bool { return lane&settledMarker != 0 }

// encodeState returns the lane for the records of a diverted series.
func encodeState(s seriesState) uint16 {
	switch s {
	case unsure:
		return unsureLane
	case rejected:
		return rejectedLane
	case contested:
		return contestedLane
	}
	return queuedLane
}

// decodeState is the inverse of encodeState. It also reads the combinations of bits that the
// released builds write.
func decodeState(lane uint16) seriesState {
	switch {
	case lane&(contestedLane&^rejectedLane|suspectedLane) != 0:
		return contested
	case lane&unsureLane != 0:
		return unsure
	case lane&rejectedLane != 0:
		return rejected
	}
	return queued
}

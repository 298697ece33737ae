package receivers

import (
	"math/rand/v2"
	"net/http"
	"time"
)

// A Fault is a failure between the sender and the receiver. The zero value is no fault.
type Fault struct {
	Down         bool          // the port is closed; without a port, connections are aborted
	Status       int           // a gateway responds with this status instead of forwarding the request
	RetryAfter   time.Duration // with Status: the header Retry-After, in whole seconds
	LoseResponse bool          // the request is processed, but the response is Status, or missing if Status is 0
	Every        int           // fail only every n-th request (Delay and MaxBytes always apply); 0: all
	Delay        time.Duration // before a request is processed
	MaxBytes     int           // larger requests get status 413; 0: no limit
}

// overridesResponse reports whether f replaces the response of the receiver.
func (f Fault) overridesResponse() bool { return f.Down || f.Status != 0 || f.LoseResponse }

func (f Fault) reply() Reply {
	return Reply{Status: f.Status, Text: http.StatusText(f.Status), RetryAfter: f.RetryAfter}
}

var tooLarge = Reply{Status: http.StatusRequestEntityTooLarge, Text: http.StatusText(http.StatusRequestEntityTooLarge)}

// A Step of a script is a fault and how long it lasts.
type Step struct {
	Fault Fault
	For   time.Duration
}

// outages create a backlog; recoveryFaults occur while the backlog is being sent.
var (
	outages = []func(*rand.Rand) Fault{
		func(*rand.Rand) Fault { return Fault{Down: true} },
		func(*rand.Rand) Fault { return Fault{Status: 503} },
		func(r *rand.Rand) Fault { return Fault{Status: 429, RetryAfter: seconds(1 + r.IntN(2))} },
		func(r *rand.Rand) Fault { return Fault{Delay: seconds(1+r.IntN(9)) / 10} },
	}
	recoveryFaults = []func(*rand.Rand) Fault{
		func(r *rand.Rand) Fault { return Fault{Status: 502, Every: 2 + r.IntN(3)} },
		func(r *rand.Rand) Fault { return Fault{Status: 502, LoseResponse: true, Every: 1 + r.IntN(4)} },
		func(r *rand.Rand) Fault { return Fault{LoseResponse: true, Every: 1 + r.IntN(4)} },
		func(r *rand.Rand) Fault { return Fault{MaxBytes: 2000 + r.IntN(6000)} },
	}
)

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// maxCycle limits the total duration of an outage, its recovery fault and the healthy period after
// them.
const maxCycle = time.Minute

// Script returns a fault schedule of the given length. Each cycle has an outage, a second fault
// that hits the backlog, and a healthy period. Every type of fault occurs before any repeats, in an
// order determined by seed. The last step has no fault.
func Script(seed uint64, length time.Duration) (steps []Step) {
	rnd := rand.New(rand.NewPCG(seed, 0))
	half := min(length/4, maxCycle) / 2

	var first, second []int
	for left := length; left > 0; {
		if len(first) == 0 {
			first = rnd.Perm(len(outages))
			second = rnd.Perm(len(recoveryFaults))
		}

		d := min(left, half+time.Duration(rnd.Int64N(int64(half)+1)))
		outage := outages[first[0]](rnd)
		recovery := recoveryFaults[second[0]](rnd)
		steps = append(steps, Step{outage, d / 2}, Step{recovery, d / 4}, Step{For: d - d/2 - d/4})

		first = first[1:]
		second = second[1:]
		left -= d
	}
	return steps
}

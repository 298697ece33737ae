package receivers

import (
	"math/rand/v2"
	"net/http"
	"time"
)

// A Fault is what happens to requests on their way to the receiver and back. The zero
// Fault is none.
type Fault struct {
	Away       bool          // nobody listens; where there is no port to close, connections break
	Status     int           // a gateway answers this instead of passing the request on
	RetryAfter time.Duration // with Status: the header Retry-After, in whole seconds
	Lost       bool          // the request is taken, but the answer is Status, or with 0 none
	Every      int           // Status and Lost strike only each n-th request; 0: each
	Delay      time.Duration // before a request is looked at
	MaxBytes   int           // a larger request is answered 413; 0: any size is taken
}

// overridesResponse reports whether f gives an answer of its own.
func (f Fault) overridesResponse() bool { return f.Away || f.Status != 0 || f.Lost }

func (f Fault) reply() Reply {
	return Reply{Status: f.Status, Text: http.StatusText(f.Status), RetryAfter: f.RetryAfter}
}

var tooLarge = Reply{Status: http.StatusRequestEntityTooLarge, Text: http.StatusText(http.StatusRequestEntityTooLarge)}

// A Step of a script is a fault and how long it lasts.
type Step struct {
	Fault Fault
	For   time.Duration
}

// outages are the faults that make a backlog, tangles those that meet it afterwards.
var (
	outages = []func(*rand.Rand) Fault{
		func(*rand.Rand) Fault { return Fault{Away: true} },
		func(*rand.Rand) Fault { return Fault{Status: 503} },
		func(r *rand.Rand) Fault { return Fault{Status: 429, RetryAfter: seconds(1 + r.IntN(2))} },
		func(r *rand.Rand) Fault { return Fault{Delay: seconds(1+r.IntN(9)) / 10} },
	}
	recoveryFaults = []func(*rand.Rand) Fault{
		func(r *rand.Rand) Fault { return Fault{Status: 502, Every: 2 + r.IntN(3)} },
		func(r *rand.Rand) Fault { return Fault{Status: 502, Lost: true, Every: 1 + r.IntN(4)} },
		func(r *rand.Rand) Fault { return Fault{Lost: true, Every: 1 + r.IntN(4)} },
		func(r *rand.Rand) Fault { return Fault{MaxBytes: 2000 + r.IntN(6000)} },
	}
)

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// maxCycle is how long an outage, what follows it and the time without a fault last at most.
const maxCycle = time.Minute

// Script returns what happens during length: outages, each with another fault on its heels,
// which meets the backlog, and then none for a while. All sorts come, in an order that seed
// decides, before one comes again. The last step is without a fault.
func Script(seed uint64, length time.Duration) (steps []Step) {
	rnd := rand.New(rand.NewPCG(seed, 0))
	half := min(length/4, maxCycle) / 2
	var first, second []int
	for left := length; left > 0; {
		if len(first) == 0 {
			first, second = rnd.Perm(len(outages)), rnd.Perm(len(recoveryFaults))
		}
		d := min(left, half+time.Duration(rnd.Int64N(int64(half)+1)))
		steps = append(steps, Step{outages[first[0]](rnd), d / 2}, Step{recoveryFaults[second[0]](rnd), d / 4}, Step{For: d - d/2 - d/4})
		first, second, left = first[1:], second[1:], left-d
	}
	return steps
}

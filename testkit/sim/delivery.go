package sim

import (
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/deliver/order"
)

// DeliveryConfig describes how the nodes of a World deliver their samples.
type DeliveryConfig struct {
	Policy  order.Policy
	Speedup int     // capacity of the receiver, as a multiple of the rate of samples
	Drop    float64 // share of the order messages that is lost without a retry
	Flaky   float64 // share of the requests that fails while the receiver is up

	Latency   time.Duration // of each request, in addition to the time for its samples
	RateLimit float64       // requests with samples per second, of all nodes; 0: no limit

	// RetryAfter returns the wait that a response with 429 asks of a host. It may be nil.
	RetryAfter func(host string) time.Duration

	Deputies   bool // the writers behave as in a large cluster
	NoBarriers bool // the writers ignore order.Barriers; for control experiments
}

// An Outage is the way in which the receiver fails.
type Outage int

// Outages.
const (
	NoOutage     Outage = iota
	Refusing            // connections are refused
	Unavailable         // all requests get an error response
	FailsSamples        // only empty requests succeed
	Broken              // all requests get an internal error
	Throttling          // all requests get 429
)

// A Delivery makes the nodes of a World scrape one series for each key and deliver the samples to a
// strict receiver. Packages order and handover make the decisions. The code that carries them out
// is modelled:
//
//	scraper.go   metrics/scrape: scrapes, holds and commits
//	queue.go     deliver: positions, the gate, requests and backoff
//	writer.go    deliver/writer: the coordinator and probes
//	transfer.go  deliver/writer: shutdown, handover and relay
type Delivery struct {
	w       *World
	cfg     DeliveryConfig
	writers map[*Node]*writer
	disks   map[string]*disk // by host
	samples []*sample        // in the order of their scrapes

	outage    Outage
	blocked   map[string]bool // hosts that cannot reach the receiver
	failing   map[string]bool // hosts whose requests get an internal error
	busyUntil time.Time       // of the receiver
	limiter   *rate.Limiter   // nil: no rate limit
	newest    []time.Time     // by series
	stored    map[sampleID]bool
	rejected  []*sample // that the receiver did not have

	longestDelay time.Duration // see delay.go
	mostDelayed  *sample

	HandedOver int // samples stored in guest queues
}

// A sampleID identifies a sample. After a crash two nodes may scrape the same one.
type sampleID struct {
	series int
	slot   int64 // Unix ns
}

// A sample is the result of one scrape.
type sample struct {
	sampleID
	node      *Node
	scraped   time.Time // by the world's clock
	held      bool      // it has waited for the previous owner
	ended     time.Time // of a held scrape
	released  time.Time // end of its hold
	committed bool
	written   time.Time // by the node's clock
	arrived   time.Time // zero: it has not

	delay time.Duration // the part of its wait that the first law limits
}

// Deliver begins the delivery. It must be called before the first node starts.
func (w *World) Deliver(cfg DeliveryConfig) *Delivery {
	w.delivery = &Delivery{
		w:       w,
		cfg:     cfg,
		writers: map[*Node]*writer{},
		disks:   map[string]*disk{},
		blocked: map[string]bool{},
		failing: map[string]bool{},
		newest:  make([]time.Time, len(w.keys)),
		stored:  map[sampleID]bool{},
	}
	if cfg.RateLimit > 0 {
		w.delivery.limiter = rate.NewLimiter(rate.Limit(cfg.RateLimit), 4)
	}

	w.delivery.measureDelays()
	return w.delivery
}

// SetOutage begins an outage of the receiver, or ends it.
func (d *Delivery) SetOutage(o Outage) {
	if o != NoOutage {
		d.resetDelays()
	}

	d.outage = o
	d.tracef("outage %d", o)
}

// SetBlocked cuts a host from the receiver, or reconnects it. Its requests time out.
func (d *Delivery) SetBlocked(host string, blocked bool) { d.blocked[host] = blocked }

// SetFailing makes all requests of a host get an internal error, as from its own proxy, or ends that.
func (d *Delivery) SetFailing(host string, failing bool) { d.failing[host] = failing }

// EraseDisk gives the next process on a host an empty disk.
func (d *Delivery) EraseDisk(host string) { delete(d.disks, host) }

// HasProcess reports whether a process runs on a host. A node that has left the cluster runs
// until it has drained or handed over its queues.
func (d *Delivery) HasProcess(host string) bool {
	wr := d.writers[d.w.Node(host)]
	return wr != nil && wr.exists()
}

// A response is the result of a request to the receiver.
type response struct {
	ok, answered, internalError bool

	throttled  bool
	retryAfter time.Duration
}

func (r response) toProbeResult() order.ProbeResult {
	switch {
	case r.ok:
		return order.ProbeAccepted
	case r.internalError, r.throttled:
		return order.ProbeRejected
	}
	return order.ProbeUnknown
}

// postSamples sends samples to the receiver, and passes the response to done.
func (d *Delivery) postSamples(from *writer, samples []*sample, timeout time.Duration, done func(response)) {
	w := d.w
	if d.blocked[from.node.Host] {
		if len(samples) > 0 {
			from.hangsUntil = w.now.Add(timeout)
		}
		from.after(timeout, func() { done(response{}) })
		return
	}

	w.after(w.drawDelay()/4, func() {
		r := d.chooseResponse(from.node.Host, len(samples))
		wait := w.drawDelay() / 4
		if r.ok {
			wait += d.cfg.Latency + d.ingestSamples(samples)
		}
		if r.ok && len(samples) > 0 {
			from.disk.delivered = samples[0].written
			from.disk.roundEnds = w.now.Add(wait + roundTime)
		}

		from.after(wait, func() { done(r) })
	})
}

// chooseResponse returns the response to a request of a host with the given number of samples.
func (d *Delivery) chooseResponse(host string, samples int) response {
	r := response{answered: d.outage != Refusing}
	isBroken := d.outage == Broken || d.failing[host]
	r.internalError = r.answered && isBroken
	isEmptySpared := d.outage == FailsSamples && samples == 0
	isSpared := d.outage == NoOutage || isEmptySpared
	failsAtRandom := d.cfg.Flaky > 0 && d.w.rnd.Float64() < d.cfg.Flaky
	r.ok = !r.internalError && isSpared && !failsAtRandom

	isLimited := r.ok && samples > 0 && d.limiter != nil
	isOverLimit := isLimited && !d.limiter.AllowN(d.w.now, 1)
	if isOverLimit || d.outage == Throttling {
		r = response{answered: true, throttled: true}
	}
	if r.throttled && d.cfg.RetryAfter != nil {
		r.retryAfter = d.cfg.RetryAfter(host)
	}
	return r
}

// ingestSamples stores or rejects samples, and returns the time that the receiver needs for that.
func (d *Delivery) ingestSamples(samples []*sample) time.Duration {
	w := d.w
	for _, s := range samples {
		if s.arrived.IsZero() {
			s.arrived = w.now
		}
		if slot := time.Unix(0, s.slot); slot.After(d.newest[s.series]) {
			d.newest[s.series] = slot
			d.stored[s.sampleID] = true
		} else if !d.stored[s.sampleID] {
			d.rejected = append(d.rejected, s)
		}
	}

	if d.busyUntil.Before(w.now) {
		d.busyUntil = w.now
	}
	work := time.Duration(len(samples)) * w.cfg.Interval / time.Duration(len(w.keys)*d.cfg.Speedup)
	d.busyUntil = d.busyUntil.Add(work)
	return d.busyUntil.Sub(w.now)
}

// FindLoss describes the first sample that the receiver has rejected or lacks, or returns "".
// Repeated samples do not count, and neither do the uncommitted samples of a killed process.
func (d *Delivery) FindLoss() string {
	if len(d.rejected) > 0 {
		s := d.rejected[0]
		newer := slices.IndexFunc(d.samples, func(o *sample) bool {
			return o.series == s.series && o.slot > s.slot && d.stored[o.sampleID]
		})
		return fmt.Sprintf("%d samples were rejected, first %s, after %s",
			len(d.rejected), d.describeSample(s), d.describeSample(d.samples[newer]))
	}
	return d.findMissing(func(s *sample) bool { return d.stored[s.sampleID] })
}

// FindUnsent describes the first sample that has never reached the receiver, or returns "".
func (d *Delivery) FindUnsent() string {
	return d.findMissing(func(s *sample) bool { return !s.arrived.IsZero() })
}

func (d *Delivery) findMissing(present func(*sample) bool) string {
	for _, s := range d.samples {
		killed := !s.node.alive && !s.node.departed
		recent := d.w.now.Sub(s.scraped) < d.w.cfg.Interval+2*holdTime
		isOwed := s.committed || !killed
		if !present(s) && !recent && isOwed {
			return "the receiver lacks " + d.describeSample(s)
		}
	}

	if len(d.stored) == 0 {
		return "the receiver has no samples"
	}
	return ""
}

// tracef adds a line to the trace of the World, if it has one.
func (d *Delivery) tracef(format string, args ...any) {
	if d.w.trace != nil {
		d.w.trace(fmt.Sprintf(format, args...))
	}
}

func (d *Delivery) formatTime(t time.Time) string {
	if t.IsZero() {
		return "none"
	}
	return t.Sub(d.w.start).Round(time.Millisecond).String()
}

func (d *Delivery) describeSample(s *sample) string {
	return fmt.Sprintf("the sample of series %d at %s, scraped by %s (released: %s, written: %s, arrived: %s)",
		s.series, d.formatTime(time.Unix(0, s.slot)), s.node.Name,
		d.formatTime(s.released), d.formatTime(s.written), d.formatTime(s.arrived))
}

// FindLongestWait returns the longest total time for which other queues have held back one process
// while the receiver was healthy.
func (d *Delivery) FindLongestWait() (longest time.Duration) {
	for _, wr := range d.writers {
		longest = max(longest, wr.waited)
	}
	return longest
}

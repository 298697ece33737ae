package status

import "time"

// maxScrapes is the length of a target's history.
const maxScrapes = 64

// A Past is the recent scrape history of one target. It is a ring buffer without pointers that
// grows on demand, so a target of another node allocates no memory. Only the text of the latest
// error is kept; it applies to all failures since the error last changed.
type Past struct {
	ring    []packedScrape // scrape n is at n % maxScrapes
	count   int            // scrapes so far
	err     string         // error of the last failed scrape
	errFrom int            // first scrape that err applies to
}

// A packedScrape is one scrape in 24 bytes:
//
//	when  | Unix ms of the slot, 42 bits | ms from the slot to the start, 22 bits |
//	took  | failed, 1 bit | µs, 31 bits |
//
// Values that do not fit are clamped to the maximum.
type packedScrape struct {
	when                 uint64
	took                 uint32
	bytes, samples, kept uint32
}

const (
	lateBits    = 22
	maxLate     = 1<<lateBits - 1
	failedBit   = 1 << 31
	maxDuration = failedBit - 1
	maxCount    = 1<<32 - 1
)

// errNotRetained stands for an error whose text is not kept.
const errNotRetained = "failed with an earlier error, whose text was not kept"

// packScrape packs s, without its error's text.
func packScrape(s Scrape) packedScrape {
	late := clampToLimit(s.At.Sub(s.Slot).Milliseconds(), maxLate)
	o := packedScrape{
		when:    uint64(s.Slot.UnixMilli())<<lateBits | late,
		took:    uint32(clampToLimit(s.Duration.Microseconds(), maxDuration)),
		bytes:   uint32(clampToLimit(int64(s.Bytes), maxCount)),
		samples: uint32(clampToLimit(int64(s.Samples), maxCount)),
		kept:    uint32(clampToLimit(int64(s.Kept), maxCount)),
	}
	if s.Err != "" {
		o.took |= failedBit
	}
	return o
}

// clampToLimit returns n, but at least 0 and at most limit.
func clampToLimit(n, limit int64) uint64 { return uint64(min(max(n, 0), limit)) }

// toScrape decodes the scrape, and sets its error to err if it failed.
func (p packedScrape) toScrape(err string) Scrape {
	slot := time.UnixMilli(int64(p.when >> lateBits))
	s := Scrape{
		Slot:     slot,
		At:       slot.Add(time.Duration(p.when&maxLate) * time.Millisecond),
		Duration: time.Duration(p.took&maxDuration) * time.Microsecond,
		Bytes:    int(p.bytes),
		Samples:  int(p.samples),
		Kept:     int(p.kept),
	}
	if p.took&failedBit != 0 {
		s.Err = err
	}
	return s
}

// Add records s as the latest scrape.
func (p *Past) Add(s Scrape) {
	if s.Err != "" && s.Err != p.err {
		p.err = s.Err
		p.errFrom = p.count
	}

	if o := packScrape(s); len(p.ring) < maxScrapes {
		p.ring = append(p.ring, o)
	} else {
		p.ring[p.count%maxScrapes] = o
	}
	p.count++
}

// Last returns the latest scrape; the zero Scrape if there is none.
func (p *Past) Last() Scrape {
	if p.count == 0 {
		return Scrape{}
	}
	return p.ring[(p.count-1)%maxScrapes].toScrape(p.err)
}

// Size returns the sample count of the last successful scrape in the history, or 0. A target that
// is temporarily down will have the same cost when it recovers.
func (p *Past) Size() int {
	for n := p.count - 1; n >= p.count-len(p.ring); n-- {
		if o := p.ring[n%maxScrapes]; o.took&failedBit == 0 {
			return int(o.samples)
		}
	}
	return 0
}

// Weight returns the size in bytes of the last non-empty response in the history, or 0.
func (p *Past) Weight() int {
	for n := p.count - 1; n >= p.count-len(p.ring); n-- {
		if o := p.ring[n%maxScrapes]; o.bytes > 0 {
			return int(o.bytes)
		}
	}
	return 0
}

// List returns the history, oldest first.
func (p *Past) List() []Scrape {
	out := make([]Scrape, 0, len(p.ring))
	for n := p.count - len(p.ring); n < p.count; n++ {
		err := p.err
		if n < p.errFrom {
			err = errNotRetained
		}
		out = append(out, p.ring[n%maxScrapes].toScrape(err))
	}
	return out
}

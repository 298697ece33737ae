package order

import (
	"slices"
	"time"
)

const (
	// paceInterval is the time between two messages to peers that do not need them yet. In an outage all queues
	// are behind, so heartbeats to all peers would grow with the square of the cluster's size.
	paceInterval = 500 * time.Millisecond

	// endInterval applies to the end of a backlog, which has the rate of the observers' heartbeats too. If this
	// node crashes meanwhile, the remaining peers wait for a backlog that is gone.
	endInterval = 200 * time.Millisecond
)

// A pacer sends the messages of a queue to its distant peers in turn. Those are all but the observers.
type pacer struct {
	line     []string  // the peers that lack the latest broadcast, the next one first
	released time.Time // the latest turn
}

// computeRound returns the time in which each distant peer gets a message.
func computeRound(peers int) time.Duration {
	return time.Duration(max(peers-maxObservers, 0)) * paceInterval
}

// enqueue adds a peer to the line, unless it is already waiting.
func (p *pacer) enqueue(name string, now time.Time) {
	if len(p.line) == 0 {
		p.released = now
	}
	if !slices.Contains(p.line, name) {
		p.line = append(p.line, name)
	}
}

// takeDue returns the peers whose turn has come.
func (p *pacer) takeDue(now time.Time, interval time.Duration) []string {
	turns := now.Sub(p.released) / interval
	p.released = p.released.Add(turns * interval)

	n := min(max(int(turns), 0), len(p.line))
	due := p.line[:n]
	p.line = p.line[n:]
	return due
}

// takeAll empties the line.
func (p *pacer) takeAll() []string {
	all := p.line
	p.line = nil
	return all
}

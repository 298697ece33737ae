package transport

import (
	"net"
	"sync"
	"time"
)

// A packet waits in a lane.
type packet struct {
	buf  []byte    // a whole frame on the way out, a payload on the way in
	from net.Addr  // the sender; nil for outgoing packets
	at   time.Time // when it was written, or arrived
}

// A laneSet has a bounded queue of packets for each peer. A queue has at most one worker, which
// runs while it has packets. A laneSet is safe for concurrent use.
type laneSet struct {
	maxPackets int // in one lane; the oldest is dropped
	maxBytes   int // in all lanes; the oldest packets of the same lane are dropped, then the new one
	maxBatch   int // bytes in one batch, which has at least one packet

	mu      sync.Mutex
	byPeer  map[string]*lane
	packets int // waiting in all lanes
	bytes   int
}

// A lane is the queue of one peer.
type lane struct {
	queue     []packet
	hasWorker bool
}

// push adds p to the peer's lane. It returns the number of dropped packets, which may include p,
// and whether the caller must start a worker. The worker calls popBatch until that returns nil.
func (ls *laneSet) push(peer string, p packet) (dropped int, start bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	l := ls.byPeer[peer]
	if l == nil {
		if ls.bytes+len(p.buf) > ls.maxBytes {
			return 1, false
		}
		l = &lane{}
		if ls.byPeer == nil {
			ls.byPeer = map[string]*lane{}
		}
		ls.byPeer[peer] = l
	}

	for len(l.queue) > 0 && (len(l.queue) >= ls.maxPackets || ls.bytes+len(p.buf) > ls.maxBytes) {
		ls.popLocked(l)
		dropped++
	}
	if ls.bytes+len(p.buf) > ls.maxBytes {
		return dropped + 1, false // its worker is busy with the last batch
	}

	l.queue = append(l.queue, p)
	ls.packets++
	ls.bytes += len(p.buf)

	start = !l.hasWorker
	l.hasWorker = true
	return dropped, start
}

// popBatch removes and returns the peer's oldest packets. If there are none it deletes the lane and
// returns nil, and the worker must exit.
func (ls *laneSet) popBatch(peer string) []packet {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	l := ls.byPeer[peer]
	if l == nil || len(l.queue) == 0 {
		delete(ls.byPeer, peer)
		return nil
	}

	var batch []packet
	for size := 0; len(l.queue) > 0; {
		size += len(l.queue[0].buf)
		if len(batch) > 0 && size > ls.maxBatch {
			break
		}
		batch = append(batch, ls.popLocked(l))
	}
	return batch
}

// clear empties the lanes, which ends their workers, and returns how many
// packets there were.
func (ls *laneSet) clear() int {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	n := ls.packets
	for _, l := range ls.byPeer {
		l.queue = nil
	}
	ls.packets = 0
	ls.bytes = 0
	return n
}

// countPackets returns the number of packets in all lanes.
func (ls *laneSet) countPackets() int {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.packets
}

// popLocked removes the oldest packet of l, which must not be empty. The caller must hold mu.
func (ls *laneSet) popLocked(l *lane) packet {
	p := l.queue[0]
	l.queue[0] = packet{}
	l.queue = l.queue[1:]

	ls.packets--
	ls.bytes -= len(p.buf)
	return p
}

// payloadSize returns the size of an outgoing packet without its frame header.
func (p packet) payloadSize() int {
	if p.buf[0] == magicShort {
		return len(p.buf) - shortHeader
	}
	return len(p.buf) - longHeader
}

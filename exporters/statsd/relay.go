package statsd

import (
	"net"
)

// A relay forwards lines in UDP packets. Receiver.mu guards it.
type relay struct {
	address        string
	maxPacketBytes int
	conn           net.Conn
	packet         []byte
}

// addLine adds a line to the packet, which is sent when it is full. A line that exceeds the packet
// size is dropped.
func (r *relay) addLine(line string) {
	if len(line)+1 > r.maxPacketBytes {
		return
	}
	if len(r.packet)+len(line)+1 > r.maxPacketBytes {
		r.flush()
	}
	r.packet = append(append(r.packet, line...), '\n')
}

// flush sends the pending packet. It ignores errors, because UDP delivery is unreliable anyway.
func (r *relay) flush() {
	if len(r.packet) > 0 {
		_, _ = r.conn.Write(r.packet)
		r.packet = r.packet[:0]
	}
}

// flushRelay sends the pending lines of the relay, if there is one.
func (r *Receiver) flushRelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relay != nil {
		r.relay.flush()
	}
}

// updateRelay opens, replaces or closes the relay to match s.
func (r *Receiver) updateRelay(s Settings) error {
	r.mu.Lock()
	previous := r.relay
	r.mu.Unlock()
	if previous != nil && previous.address == s.Relay && previous.maxPacketBytes == s.RelayLength {
		return nil
	}

	var next *relay
	var err error
	if s.Relay != "" {
		next = &relay{address: s.Relay, maxPacketBytes: s.RelayLength}
		if next.conn, err = net.Dial("udp", s.Relay); err != nil {
			next = nil
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.relay = next
	if previous != nil {
		previous.flush()
		previous.conn.Close()
	}
	return err
}

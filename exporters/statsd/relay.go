package statsd

import (
	"net"
)

// A relay sends lines on in packets. The Receiver's lock guards it.
type relay struct {
	address        string
	maxPacketBytes int
	conn           net.Conn
	packet         []byte
}

// addLine adds a line to the packet, which is sent when it is full. A line that fits into no
// packet is left out.
func (r *relay) addLine(line string) {
	if len(line)+1 > r.maxPacketBytes {
		return
	}
	if len(r.packet)+len(line)+1 > r.maxPacketBytes {
		r.flush()
	}
	r.packet = append(append(r.packet, line...), '\n')
}

// flush sends what there is. Nobody knows whether a UDP packet arrives, so errors say
// little.
func (r *relay) flush() {
	if len(r.packet) > 0 {
		_, _ = r.conn.Write(r.packet)
		r.packet = r.packet[:0]
	}
}

// flushRelay sends what waits to be relayed.
func (r *Receiver) flushRelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relay != nil {
		r.relay.flush()
	}
}

// updateRelay opens the relay that the settings name, unless it is open.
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

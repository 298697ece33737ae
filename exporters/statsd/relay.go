package statsd

import (
	"net"
	"slices"
	"time"
)

// resolveInterval is how often the relay's name is resolved. It is short because nothing shows that
// packets go to an outdated address.
const resolveInterval = 30 * time.Second

// A relay forwards lines in UDP packets. Receiver.mu guards it.
type relay struct {
	address        string
	maxPacketBytes int
	conn           net.Conn
	resolvedAt     time.Time // only Receiver.Run uses it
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
		r.resolveRelay(previous)
		return nil
	}

	var next *relay
	var err error
	if s.Relay != "" {
		next = &relay{address: s.Relay, maxPacketBytes: s.RelayLength, resolvedAt: time.Now()}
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

// resolveRelay moves a relay to the current address of its name, if that is due. It keeps the socket
// if the lookup fails or the address is the same, because load balancers choose a server by the source port.
func (r *Receiver) resolveRelay(current *relay) {
	if time.Since(current.resolvedAt) < resolveInterval {
		return
	}
	current.resolvedAt = time.Now()

	host, _, _ := net.SplitHostPort(current.address)
	addresses, err := net.LookupIP(host)
	connected := current.conn.RemoteAddr().(*net.UDPAddr)
	if err != nil || slices.ContainsFunc(addresses, connected.IP.Equal) {
		return
	}

	conn, err := net.Dial("udp", current.address)
	if err != nil {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	current.conn.Close()
	current.conn = conn
}

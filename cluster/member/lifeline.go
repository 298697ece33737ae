package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A lifeline is a response whose body stays open. It carries one frame every pulseInterval:
//
//	| length uint8 | pulse, in the envelope of the request |

// errOtherInstance ends a lifeline whose pulses come from another incarnation.
var errOtherInstance = errors.New("another instance responds at this address")

// verifyInterval is how often a lifeline checks its certificate, which costs as much as many pulses.
const verifyInterval = 30 * time.Second

// errOldCredentials ends a lifeline that was opened with a retired secret or with previous certificates.
var errOldCredentials = errors.New("the credentials of the lifeline have changed")

// serveLifeline sends pulses until the peer disconnects, or this node leaves. It also ends with
// the credentials of the request; the peer then opens another with its current ones.
func (s *peerServer) serveLifeline(w http.ResponseWriter, r *http.Request) {
	request, ok := s.admitRequest(w, r, 0)
	switch {
	case !ok:
		return
	case s.liveness.isStalled():
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errStalled)
		return
	case s.liveness.hasEnded():
		s.rejectRequest(w, r, http.StatusServiceUnavailable, errEnded)
		return
	}

	s.state.recordRequest()
	request.envelope.seal(w.Header(), replyPart, nil) // 0.6.0 needs the header

	rc := http.NewResponseController(w)
	timer := time.NewTimer(pulseInterval)
	defer timer.Stop()

	var deadline time.Time
	verifiedAt := time.Now()

	for pulses := 0; s.keys.accepts(request.secret); {
		if time.Since(verifiedAt) > verifyInterval {
			if s.verifyPeer(r) != nil {
				return
			}
			verifiedAt = time.Now()
		}

		if time.Until(deadline) < messageTimeout { // a new deadline costs as much as a write
			deadline = time.Now().Add(2 * messageTimeout)
			_ = rc.SetWriteDeadline(deadline)
		}

		// A pulse claims that the slots up to its clock were served, so a stalled node writes none.
		if !s.liveness.isStalled() {
			b := request.envelope.seal(nil, pulsePart(pulses), roster.EncodePulse(s.state.currentPulse()))
			if _, err := w.Write(append([]byte{byte(len(b))}, b...)); err != nil {
				return
			}
			pulses++
		}
		if err := rc.Flush(); err != nil {
			return
		}

		timer.Reset(untilTick(time.Now(), pulseInterval))
		select {
		case <-r.Context().Done():
			return
		case <-s.liveness.departed:
			return
		case <-s.liveness.done:
			return
		case <-timer.C:
		}
	}
}

// keepLifelines keeps a lifeline to each peer that the roster watches.
func (c *peerClient) keepLifelines(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	held := map[roster.Instance]context.CancelFunc{}
	for ctx.Err() == nil {
		watched, changed := c.state.watched.Get()
		want := map[roster.Instance]roster.Entry{}
		for _, e := range watched {
			want[e.Instance] = e
		}

		for instance, cancel := range held {
			if _, ok := want[instance]; !ok {
				cancel()
				delete(held, instance)
			}
		}
		for instance, e := range want {
			if held[instance] == nil {
				hold, cancel := context.WithCancel(ctx)
				held[instance] = cancel
				wg.Go(func() { c.keepLifeline(hold, e) })
			}
		}

		select {
		case <-ctx.Done():
		case <-changed:
		}
	}

	for _, cancel := range held {
		cancel()
	}
}

// keepLifeline reads a peer's pulses until ctx is done. If they end and a new connection is
// refused, the peer becomes suspect. If another incarnation responds, the nodes exchange their
// entries.
func (c *peerClient) keepLifeline(ctx context.Context, e roster.Entry) {
	for wait := time.Duration(0); backoff.Sleep(ctx, wait); wait = tickInterval {
		pulses, err := c.readPulses(ctx, e)
		if pulses > 0 && ctx.Err() == nil {
			_, err = c.readPulses(ctx, e) // redial at once, to detect a crash quickly
		}

		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errOtherInstance):
			_ = c.syncEntries(ctx, e.Addr)
		case errors.Is(err, syscall.ECONNREFUSED) && !c.liveness.isStalled():
			// A refusal shows that no process listens. Other errors may pass, and are left to
			// the timeout for silence.
			c.state.update(func(r *roster.Roster, now time.Time) { r.Suspect(now, e.Name, e.Instance) })
		}
	}
}

// readPulses opens a lifeline and records its pulses until it ends. It returns their number.
func (c *peerClient) readPulses(ctx context.Context, e roster.Entry) (pulses int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	secret := c.keys.primary()
	generation := c.tlsGeneration()
	x, err := c.start(ctx, peerCall{secret: secret, addr: e.Addr, route: lifelineRoute})
	if err != nil {
		return 0, err
	}
	resp := x.response
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("peer %s returned %s", e.Addr, resp.Status)
	}
	if err := x.verifyLifeline(); err != nil {
		return 0, fmt.Errorf("peer %s: %w", e.Addr, err)
	}

	var buf [1 << 8]byte
	for ; ; pulses++ {
		if _, err := io.ReadFull(resp.Body, buf[:1]); err != nil {
			return pulses, err
		}

		// The length is one byte, so every frame fits.
		b := buf[:buf[0]]
		if _, err := io.ReadFull(resp.Body, b); err != nil {
			return pulses, err
		}

		content, err := x.envelope.open(nil, pulsePart(pulses), b)
		if err != nil {
			return pulses, err
		}

		p, err := roster.DecodePulse(content)
		switch {
		case err != nil:
			return pulses, err
		case p.Instance != e.Instance:
			return pulses, errOtherInstance
		case !c.keys.accepts(secret), generation != c.tlsGeneration():
			return pulses, errOldCredentials
		case !c.liveness.isStalled():
			c.recordPulse(e.Name, p)
		}
	}
}

// recordPulse passes a pulse to the roster. Its consequences can wait for the next tick.
func (c *peerClient) recordPulse(name string, p roster.Pulse) {
	c.state.withRoster(func(r *roster.Roster, now time.Time) { r.Compare(now, name, p, -1) })
}

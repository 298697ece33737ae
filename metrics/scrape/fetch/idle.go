package fetch

import (
	"crypto/tls"
	"time"
)

// maxIdle is how long a connection may be idle before it is closed.
const maxIdle = 5 * time.Minute

// putIdleConn makes c available for reuse.
func (l *Loop) putIdleConn(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*c = conn{socket: c.socket, idleSince: time.Now()}
	l.idle[c.to] = append(l.idle[c.to], c)
}

// popIdleConnLocked removes and returns the most recently used connection for r, or nil if r needs a
// new one. The caller must hold mu.
func (l *Loop) popIdleConnLocked(r *Request) *conn {
	to := destination{r.Addr, r.TLS}
	list := l.idle[to]
	if len(list) == 0 || r.isRetry {
		return nil
	}

	c := list[len(list)-1]
	isOutdated := !r.Since.IsZero() && c.connectedAt < r.Since.UnixNano()
	if isOutdated {
		return nil
	}

	l.idle[to] = list[:len(list)-1]
	return c
}

// closeIdleConn closes c, unless Get has just assigned a request to it.
func (l *Loop) closeIdleConn(c *conn) {
	l.mu.Lock()
	list := l.idle[c.to]
	at := -1
	for i, other := range list {
		if other == c {
			at = i
		}
	}
	if at >= 0 {
		l.idle[c.to] = append(list[:at], list[at+1:]...)
	}
	l.mu.Unlock()

	if at >= 0 {
		l.closeConn(c)
	}
}

// closeExpiredConns closes connections that have been idle for maxIdle.
func (l *Loop) closeExpiredConns(now time.Time) {
	var old []*conn
	l.mu.Lock()
	for to, list := range l.idle {
		n := 0
		for n < len(list) && now.Sub(list[n].idleSince) >= maxIdle {
			n++
		}
		old = append(old, list[:n]...)

		l.idle[to] = list[n:]
		if n == len(list) {
			delete(l.idle, to)
		}
	}
	l.mu.Unlock()

	for _, c := range old {
		l.closeConn(c)
	}
}

// Retire closes the connections of a TLS configuration, each after its current request. It does not wait.
func (l *Loop) Retire(config *tls.Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started {
		l.retired = append(l.retired, config)
		l.wakeLocked()
	}
}

func (l *Loop) closeConnections(config *tls.Config) {
	for _, c := range l.open {
		if c.to.tls != config {
			continue
		}

		c.closeAfter = true
		if c.r == nil {
			l.closeIdleConn(c)
		}
	}
}

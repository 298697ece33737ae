package otlpclient

import (
	"sync"

	"google.golang.org/grpc"

	"github.com/divvy-collector/divvy/deliver/httpsend"
)

// A channel is a gRPC connection that is replaced regularly, because gRPC resolves a name again only
// after a connection has broken. It is safe for concurrent use.
type channel struct {
	connect func() (*grpc.ClientConn, error) // does not wait for the server
	renewal httpsend.Renewal

	mu       sync.Mutex
	current  *grpc.ClientConn
	calls    map[*grpc.ClientConn]int // in progress, for each open connection
	isClosed bool
}

func openChannel(connect func() (*grpc.ClientConn, error)) (*channel, error) {
	conn, err := connect()
	if err != nil {
		return nil, err
	}
	return &channel{connect: connect, current: conn, calls: map[*grpc.ClientConn]int{conn: 0}}, nil
}

// acquire returns the connection for a call. No renewal closes it before release.
func (c *channel) acquire() *grpc.ClientConn {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.isClosed && c.renewal.IsDue(0) {
		c.renewLocked()
	}

	c.calls[c.current]++
	return c.current
}

func (c *channel) renewLocked() {
	next, err := c.connect()
	if err != nil { // a TLS file is being replaced; the old connection still works
		return
	}

	previous := c.current
	c.current = next
	c.closeIfUnusedLocked(previous)
}

func (c *channel) release(conn *grpc.ClientConn) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.calls[conn]--
	c.closeIfUnusedLocked(conn)
}

func (c *channel) closeIfUnusedLocked(conn *grpc.ClientConn) {
	if conn != c.current && c.calls[conn] == 0 {
		delete(c.calls, conn)
		_ = conn.Close()
	}
}

// close closes all connections, and cancels their calls.
func (c *channel) close() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.isClosed = true
	for conn := range c.calls {
		_ = conn.Close() // fails only if it is closed already
	}
}

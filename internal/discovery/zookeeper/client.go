package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// A Client reads nodes without watching them. It does not reconnect after its session has failed.
type Client struct {
	session *session
	closed  chan struct{}
	closing *supervise.Group
}

// Open returns a Client that connects in the background. Its requests fail when ctx is done.
func Open(ctx context.Context, servers []string, timeout time.Duration, dial DialFunc) (*Client, error) {
	s, err := openSession(ctx, servers, timeout, dial)
	if err != nil {
		return nil, err
	}
	c := &Client{s, make(chan struct{}), supervise.NewGroup(ctx)}
	c.closing.Go(func() {
		defer s.cancel()
		select {
		case <-c.closed:
		case <-s.ended: // requests must not wait for another connection
		}
		s.conn.Close()
	})
	return c, nil
}

// ListChildren returns the names of the children of path. A missing or protected node has none.
func (c *Client) ListChildren(path string) ([]string, error) {
	names, _, err := c.session.conn.Children(path)
	return names, c.wrapError(path, err)
}

// ReadData returns the data of path. A missing or protected node has none.
func (c *Client) ReadData(path string) ([]byte, error) {
	data, _, err := c.session.conn.Get(path)
	return data, c.wrapError(path, err)
}

// wrapError ignores the errors that concern only one node: it is missing, protected by an ACL, or
// has a name that the client cannot request.
func (c *Client) wrapError(path string, err error) error {
	if err == nil || errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNoAuth) || errors.Is(err, zk.ErrInvalidPath) {
		return nil
	}
	return c.session.addCause(fmt.Errorf("%.200s: %w", path, err))
}

// Close ends the session, also on the server, and waits until the connection has ended. Without
// a connection, the library waits for a response for one second.
func (c *Client) Close() {
	s := c.session
	close(c.closed)
	if s.conn.State() != zk.StateHasSession {
		s.cancel()
	}
	c.closing.Wait()
}

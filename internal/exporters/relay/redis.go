package relay

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// RedisConfig describes a server, or the first node of a cluster.
type RedisConfig struct {
	Address string
	Dial    func(ctx context.Context, address string) (net.Conn, error)
	Login   [][]string    // commands that begin each connection, such as AUTH
	Timeout time.Duration // for the connection with its login, and for each reply; 0: none
	Cluster bool          // the client follows the addresses of other nodes
	Memory  *memory.Account
}

// A Redis is a relay for redigo, which allocates memory based on the lengths in a reply and reads
// nested arrays recursively. The relay forwards only complete replies that fit into the memory
// budget.
type Redis struct {
	Address  string // for the client
	Password string // for the client

	config RedisConfig
	group  *supervise.Group
	nodes  redisNodes
}

// StartRedis returns a relay that runs until ctx is done.
func StartRedis(ctx context.Context, config RedisConfig) (r *Redis, err error) {
	r = &Redis{Password: rand.Text(), config: config, group: supervise.NewGroup(ctx)}
	r.nodes = redisNodes{parent: ctx, listen: r.listen}
	r.Address, err = r.listen(ctx, config.Address)
	return r, err
}

// Wait waits until the relay has stopped.
func (r *Redis) Wait() { r.group.Wait() }

// listen opens a port for the server at address.
func (r *Redis) listen(ctx context.Context, address string) (string, error) {
	return listen(ctx, r.group, func(client net.Conn) {
		if !r.authenticate(client) {
			return
		}
		r.nodes.addClient()
		defer r.nodes.removeClient()
		if err := r.serveClient(ctx, client, address); err != nil {
			writeError(client, "-", err)
		}
	})
}

// authenticate reads the first command of a client, which must be AUTH with the password.
func (r *Redis) authenticate(client net.Conn) bool {
	want := encodeCommand("AUTH", r.Password)
	got := make([]byte, len(want))
	_ = client.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := io.ReadFull(client, got)
	_ = client.SetReadDeadline(time.Time{})
	return err == nil && subtle.ConstantTimeCompare(got, want) == 1
}

// serveClient responds to AUTH with the result of the login, and then forwards commands and
// replies.
func (r *Redis) serveClient(ctx context.Context, client net.Conn, address string) error {
	server, replies, err := r.connect(ctx, address)
	if err != nil {
		return err
	}
	defer closeWith(ctx, server)()
	if _, err := io.WriteString(client, "+OK\r\n"); err != nil {
		return err
	}
	commands := bufio.NewReader(client)
	first, err := readValue(commands, nil)
	if err != nil {
		return err
	}
	pending := make(chan struct{}, maxPipelined)
	r.group.Go(func() {
		defer close(pending)
		defer server.Close()
		for command, err := first, error(nil); err == nil; command, err = readValue(commands, nil) {
			pending <- struct{}{}
			_, _ = server.Write(command) // the missing reply reports a failure
		}
	})
	// The cluster client opens a new connection for each CLUSTER SLOTS request.
	isSlots := bytes.Equal(first, encodeCommand("CLUSTER", "SLOTS"))
	for range pending {
		if err == nil {
			err = r.forwardReply(client, server, replies, isSlots)
		}
		// All further commands get the same error, because the exporter reports only that of INFO.
		if isSlots = false; err != nil {
			_ = server.Close()
			writeError(client, "-", err)
		}
	}
	return nil
}

// maxPipelined is the number of commands that a client may send before it reads a reply.
const maxPipelined = 1 << 30

func (r *Redis) forwardReply(client, server net.Conn, replies *bufio.Reader, isSlots bool) error {
	if r.config.Timeout > 0 {
		_ = server.SetReadDeadline(time.Now().Add(r.config.Timeout))
	}
	reply, err := readValue(replies, r.config.Memory)
	if err == nil && r.config.Cluster {
		reply, err = r.nodes.replaceAddresses(reply, isSlots)
	}
	if err == nil {
		_, err = client.Write(reply)
	}
	return err
}

// connect opens a connection and logs in.
func (r *Redis) connect(ctx context.Context, address string) (net.Conn, *bufio.Reader, error) {
	if r.config.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.config.Timeout)
		defer cancel()
	}
	server, err := r.config.Dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = server.SetDeadline(time.Now()) })
	defer stop()
	replies := bufio.NewReader(server)
	for _, command := range r.config.Login {
		if err := r.executeCommand(server, replies, command); err != nil {
			_ = server.Close()
			return nil, nil, err
		}
	}
	return server, replies, nil
}

// executeCommand sends a command, and returns the error in its reply.
func (r *Redis) executeCommand(server net.Conn, replies *bufio.Reader, command []string) error {
	if _, err := server.Write(encodeCommand(command...)); err != nil {
		return err
	}
	reply, err := readValue(replies, r.config.Memory)
	if err == nil && reply[0] == '-' {
		return errors.New(string(bytes.TrimSpace(reply[1:])))
	}
	return err
}

package relay

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// memcachedCommands are the only commands that the relay forwards.
var memcachedCommands = []string{"stats\r\n", "stats slabs\r\n", "stats items\r\n", "stats settings\r\n"}

// maxMemcachedBytes limits a response. A server with all 63 slab classes sends about 70 KiB.
const maxMemcachedBytes = 4 << 20

// StartMemcached returns the address of a relay that runs until ctx is done. As in gomemcache, the
// timeout applies once to the settings, and once to all other statistics.
func StartMemcached(ctx context.Context, dial DialFunc, timeout time.Duration) (string, error) {
	return listen(ctx, supervise.NewGroup(ctx), func(client net.Conn) {
		if err := relayMemcached(ctx, client, dial, timeout); err != nil {
			writeError(client, "CLIENT_ERROR ", err)
		}
	})
}

func relayMemcached(ctx context.Context, client net.Conn, dial DialFunc, timeout time.Duration) error {
	var server net.Conn
	var responses *bufio.Reader
	var deadline time.Time
	for commands := bufio.NewReader(client); ; {
		command, err := commands.ReadSlice('\n')
		if err != nil {
			return nil
		}
		if !slices.Contains(memcachedCommands, string(command)) {
			return fmt.Errorf("the command %.20q is not allowed", command)
		}
		if server == nil || string(command) == "stats settings\r\n" {
			deadline = time.Now().Add(timeout)
		}
		if server == nil {
			dialCtx, cancel := context.WithDeadline(ctx, deadline)
			server, err = dial(dialCtx)
			cancel()
			if err != nil {
				return err
			}
			defer closeWith(ctx, server)()
			responses = bufio.NewReader(server)
		}
		_ = server.SetDeadline(deadline)
		if _, err := server.Write(command); err != nil {
			return err
		}
		response, err := readMemcachedResponse(responses)
		if err != nil {
			return err
		}
		if _, err := io.WriteString(client, response); err != nil {
			return nil
		}
	}
}

// readMemcachedResponse returns the lines of statistics and their end. Any other line is an error:
// gomemcache cuts two bytes from the end of an error message without a check.
func readMemcachedResponse(r *bufio.Reader) (string, error) {
	var response strings.Builder
	for response.Len() < maxMemcachedBytes {
		line, err := r.ReadSlice('\n')
		if err == bufio.ErrBufferFull {
			return "", fmt.Errorf("a line of the response is longer than %d bytes", r.Size())
		}
		if err != nil {
			return "", err
		}
		response.Write(line)
		switch {
		case string(line) == "END\r\n":
			return response.String(), nil
		case !bytes.HasPrefix(line, []byte("STAT ")):
			return "", fmt.Errorf("the server responds with %.80q", bytes.TrimSpace(line))
		}
	}
	return "", fmt.Errorf("a response has more than %d MiB", maxMemcachedBytes>>20)
}

package e2e

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testbed/senders"
)

// stalledSenders is more than any listener has processors, permits or maximum messages in its budget.
const stalledSenders = 50

func TestStalledSendersDelayNoOtherAtAnyListener(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1, Series: 1})
	sink := fx.serve(fx.host+":29200", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	t.Cleanup(func() { sink.Close() })

	node := senders.Node{Host: fx.host, BasePort: 20_000}
	front := senders.Node{Host: fx.host, BasePort: 20_000 + senders.Ports}
	d := fx.newDivvy()
	d.configure(node.FormatConfig(sink.Addr()))
	d.env = append(d.env, "GOMEMLIMIT=400MiB")
	d.args = append(d.args, "--stability.level=experimental")
	d.start()

	for _, in := range senders.ListInputs() {
		if in.Transport == senders.UDP {
			continue
		}

		release := stallSenders(t, in, front, node)
		if err := sendAndConfirm(t.Context(), in, node); err != nil {
			t.Errorf("%s, beside %d stalled senders: %v", in.Name, stalledSenders, err)
		}
		release()
	}
}

// stallSenders returns when stalledSenders senders hang in the middle of a message. They send to
// front, which passes only the start of each connection to node.
func stallSenders(t *testing.T, in senders.Input, front, node senders.Node) (release func()) {
	t.Helper()
	l, err := testbed.Listen(in.Address(front))
	if err != nil {
		t.Fatal(err)
	}

	message := in.Encode(0, 2000)
	passed := int64(min(len(message)/2, 10_000))
	ctx, cancel := context.WithCancel(t.Context())
	var running, stalled sync.WaitGroup

	for range stalledSenders {
		running.Go(func() { _, _ = in.Send(ctx, front, message, "") })
		sender, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		listener, err := net.Dial("tcp", in.Address(node))
		if err != nil {
			t.Fatal(err)
		}

		context.AfterFunc(ctx, func() {
			sender.Close()
			listener.Close()
		})
		running.Go(func() { _, _ = io.Copy(sender, listener) })
		stalled.Go(func() { _, _ = io.CopyN(listener, sender, passed) })
	}
	stalled.Wait()

	return func() {
		cancel()
		l.Close()
		running.Wait()
	}
}

// sendAndConfirm returns nil once the listener has accepted a message. A listener without responses
// confirms it by reading the connection to its end.
func sendAndConfirm(ctx context.Context, in senders.Input, node senders.Node) error {
	const limit = 20 * time.Second // less than any listener waits for a stalled sender
	message := in.Encode(10_000, 100)

	if in.Transport != senders.TCP {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		result, err := in.Send(ctx, node, message, "")
		if err == nil && !senders.IsAccepted(result) {
			err = errors.New(result)
		}
		return err
	}

	conn, err := net.Dial("tcp", in.Address(node))
	if err != nil {
		return err
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(limit))
	if _, err := conn.Write(message); err != nil {
		return err
	}
	_ = conn.(*net.TCPConn).CloseWrite()
	_, err = io.Copy(io.Discard, conn)
	return err
}

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed/senders"
)

// messages is the number of messages that each result is averaged over.
const messages = 10

// An inputCost is the cost of one message.
type inputCost struct {
	cpu       time.Duration
	allocated float64 // bytes
}

// printInputTable measures each listener with messages of a usual size and of ten times that.
func printInputTable(ctx context.Context, binary string, node senders.Node) error {
	sink := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer sink.Close()
	fmt.Println("| input | items | CPU time | with ten times the items | allocated | with ten times the items |\n|---|--:|--:|--:|--:|--:|")
	for _, in := range senders.ListInputs() {
		items := 1000
		if in.Transport == senders.UDP {
			items = 70 // ten times as many fill a datagram
		}
		costs, err := measureInput(ctx, binary, node, sink.Listener.Addr().String(), in, items)
		if err != nil {
			return fmt.Errorf("measure %s: %w", in.Name, err)
		}
		usual, large := costs[0], costs[1]
		fmt.Printf("| %s | %s | %.1f ms | × %.1f | %s KiB | × %.1f |\n", in.Name, formatThousands(items), usual.cpu.Seconds()*1000,
			float64(large.cpu)/float64(usual.cpu), formatThousands(int(usual.allocated)>>10), large.allocated/usual.allocated)
	}
	return nil
}

// measureInput returns the costs of messages with the given number of items, and with ten times as many.
func measureInput(ctx context.Context, binary string, node senders.Node, sink string, in senders.Input, items int) (costs [2]inputCost, err error) {
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return costs, err
	}
	defer os.RemoveAll(dir)
	if err := (configFiles{mainFile: node.FormatConfig(sink)}).write(dir); err != nil {
		return costs, err
	}
	p, err := startDivvy(ctx, binary, dir)
	if err != nil {
		return costs, err
	}
	defer func() { _, _ = p.stop(nil) }()
	if err := p.waitReady(ctx); err != nil {
		return costs, err
	}
	p.waitIdle(ctx)
	first := 0
	for i, n := range []int{items, 10 * items} {
		allocated := p.readAllocated(ctx)
		cpu := p.readCPUTime()
		for range messages {
			result, err := in.Send(ctx, node, in.Encode(first, n), "")
			if err != nil || !senders.IsAccepted(result) {
				return costs, fmt.Errorf("send %d items: %s %v", n, result, err)
			}
			first += n
		}
		costs[i] = inputCost{(p.waitIdle(ctx) - cpu) / messages, (p.readAllocated(ctx) - allocated) / messages}
	}
	return costs, nil
}

// readAllocated returns the bytes that the process has allocated so far.
func (p *process) readAllocated(ctx context.Context) float64 {
	var page strings.Builder
	_ = p.copyPage(ctx, "/metrics", &page)
	_, rest, _ := strings.Cut(page.String(), "\ngo_memstats_alloc_bytes_total ")
	value, _, _ := strings.Cut(rest, "\n")
	bytes, _ := strconv.ParseFloat(value, 64)
	return bytes
}

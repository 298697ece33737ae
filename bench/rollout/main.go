// Command rollout measures the cost of a node for several cluster sizes, in a steady state and while
// a tenth of the nodes restart at a time. It needs Linux.
//
//	make build && go run ./bench/rollout
//
// The number of targets grows with the cluster, so the scrapes of a node stay the same. Nodes reach
// each other over IPv6 and their targets over IPv4, so that the kernel counts the traffic between
// them. Run the command in its own network namespace if other programs use IPv6.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	targetsPerNode = 10
	scrapeInterval = 15 * time.Second
)

const tableHeader = `| nodes | phase | duration | CPU | heap | anonymous memory | sent to peers | missed | doubled |
|--:|---|--:|--:|--:|--:|--:|--:|--:|`

type options struct {
	binary         string
	settle, window time.Duration
	restarts       bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "./divvy", "`path` of the program")
	flag.DurationVar(&o.settle, "settle", 20*time.Second, "time between the forming of a cluster and the measurement")
	flag.DurationVar(&o.window, "window", 30*time.Second, "duration of the steady phase")
	flag.BoolVar(&o.restarts, "rollout", true, "also measure a rollout, which needs about twice the CPU time")
	sizes := flag.String("nodes", "25,50,100", "cluster `sizes`")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	fmt.Println(tableHeader)
	for text := range strings.SplitSeq(*sizes, ",") {
		if err := o.runCluster(ctx, text); err != nil {
			fmt.Fprintf(os.Stderr, "rollout: %s nodes: %v\n", text, err)
			os.Exit(1)
		}
	}
}

// runCluster measures a cluster of one size, and prints its rows.
func (o options) runCluster(ctx context.Context, sizeText string) error {
	size, err := strconv.Atoi(sizeText)
	if err != nil || size < batches || o.window < sampleInterval {
		return errors.New("-nodes must be at least 10, and -window at least 10s")
	}

	bed, err := testbed.Open(testbed.Config{Fleet: testbed.FleetConfig{Targets: size * targetsPerNode}})
	if err != nil {
		return err
	}
	defer bed.Close()

	c, err := openCluster(o.binary, size, bed)
	if err != nil {
		return err
	}
	defer c.close()

	if err := c.startAll(ctx); err != nil {
		return err
	}
	if !backoff.Sleep(ctx, o.settle) {
		return ctx.Err()
	}

	wait := func(ctx context.Context) error {
		backoff.Sleep(ctx, o.window)
		return ctx.Err()
	}
	if err := c.reportPhase(ctx, "steady", bed.Fleet, wait); err != nil {
		return err
	}
	if !o.restarts {
		return nil
	}
	return c.reportPhase(ctx, "rollout", bed.Fleet, c.restartAll)
}

// reportPhase measures the cluster while run runs, and prints a row.
func (c *cluster) reportPhase(ctx context.Context, name string, targets *testbed.Fleet, run func(context.Context) error) error {
	p, err := c.measurePhase(ctx, run)
	if err != nil {
		return fmt.Errorf("measure phase %s: %w", name, err)
	}

	// The last slots must end before they can be judged.
	if !backoff.Sleep(ctx, scrapeInterval) {
		return ctx.Err()
	}
	for n := range len(c.nodes) * targetsPerNode {
		if len(targets.Scrapes(n)) == 0 {
			return fmt.Errorf("target %d was never scraped", n)
		}
	}

	p.printRow(name, len(c.nodes), testbed.CheckSlots(targets, scrapeInterval, time.Now()))
	return nil
}

// Command testbed serves generated targets and a counting receiver until it is interrupted. See
// package testbed for the routes.
//
//	go run ./testkit/testbed/cmd/testbed -targets 200 -series 1000 -addr 127.0.0.1:9900
//	curl http://127.0.0.1:9900/report
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

func main() {
	cfg := testbed.Config{Fleet: testbed.FleetConfig{Precompress: true}}
	flag.StringVar(&cfg.Addr, "addr", "127.0.0.1:9900", "`host:port` to listen on")
	flag.IntVar(&cfg.Fleet.Targets, "targets", 200, "`number` of targets")
	flag.IntVar(&cfg.Fleet.Series, "series", 1000, "`number` of series of each target")
	flag.IntVar(&cfg.Fleet.Hosts, "hosts", 0, "spread the targets over that `number` of addresses 127.0.1.1, …")
	flag.BoolVar(&cfg.Fleet.Gzip, "gzip", false, "respond with gzip to clients that accept it")
	flag.BoolVar(&cfg.Fleet.OpenMetrics, "openmetrics", false, "respond in OpenMetrics to clients that accept it")
	flag.BoolVar(&cfg.Fleet.Kube, "kube", false, "expose pod metrics, as kube-state-metrics does")
	flag.IntVar(&cfg.Fleet.Renew, "renew", 0, "with -kube: `number` of scrapes in which all pods are replaced")
	flag.IntVar(&cfg.Fleet.Replicas, "replicas", 0, "expose only counters, and give this `number` of targets the same label service")
	flag.BoolVar(&cfg.Receiver.Verify, "verify", false, "check the order of every series, and add up the increases")
	flag.BoolVar(&cfg.Fleet.Protobuf, "protobuf", false, "respond in protobuf, with native histograms")
	cfg.HTTPS.BindFlags(flag.CommandLine)
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, cfg); err != nil {
		fmt.Fprintln(os.Stderr, "testbed:", err)
		os.Exit(1)
	}
}

// run serves a bed until ctx is cancelled.
func run(ctx context.Context, cfg testbed.Config) error {
	bed, err := testbed.Open(cfg)
	if err != nil {
		return err
	}
	fmt.Printf("targets %s, receiver %s\n", bed.DiscoveryURL(), bed.WriteURL())
	<-ctx.Done()
	return bed.Close()
}

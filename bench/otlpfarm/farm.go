// Package otlpfarm sends spans and data points to the collectors under test, and receives their
// output:
//
//	senders ─► OTLP ─► collector ─► OTLP ─► itemCounter
//
// Every item has a unique number, by which the receiver recognises it. Like package logfarm, the
// farm reports its counters over HTTP, and runs in a separate process so that its CPU time is not
// attributed to the collector.
//
//	GET  /report        returns a logfarm.Report as JSON
//	POST /pause         stops the senders
//	POST /api/v1/write  receives data points as remote write 1.0
package otlpfarm

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"

	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // the collectors compress

	"github.com/divvy-collector/divvy/bench/logfarm"
)

// A Config describes the items to send and the listen addresses.
type Config struct {
	Addr    string // for reports
	To      string // host:port of the collector for gRPC, or its URL for data points over HTTP
	Sink    string // address that the collector exports to
	Kind    string // item type: spans or points
	Senders int
	Rate    int // items per second over all senders
}

// Flags binds c to fs.
func (c *Config) Flags(fs *flag.FlagSet) {
	fs.StringVar(&c.Addr, "addr", c.Addr, "report at this `address`")
	fs.StringVar(&c.To, "to", c.To, "send to this `address`")
	fs.StringVar(&c.Sink, "sink", c.Sink, "receive the collector's output at this `address`")
	fs.StringVar(&c.Kind, "kind", c.Kind, "`kind` of the items: spans or points")
	fs.IntVar(&c.Senders, "senders", c.Senders, "`number` of senders")
	fs.IntVar(&c.Rate, "rate", c.Rate, "`items` a second, of all senders")
}

// Args returns c as command-line arguments for Flags.
func (c Config) Args() []string {
	return []string{
		"-addr=" + c.Addr, "-to=" + c.To, "-sink=" + c.Sink, "-kind=" + c.Kind,
		"-senders=" + strconv.Itoa(c.Senders), "-rate=" + strconv.Itoa(c.Rate),
	}
}

// Run sends and receives items until either fails.
func Run(c Config) error {
	if c.Kind != "spans" && c.Kind != "points" {
		return fmt.Errorf("unknown kind of items %q", c.Kind)
	}
	listener, err := net.Listen("tcp", c.Sink)
	if err != nil {
		return err
	}
	counter := &itemCounter{}
	sink := grpc.NewServer(grpc.StatsHandler(counter), grpc.MaxRecvMsgSize(64<<20))
	counter.registerServers(sink)
	g := &loadGenerator{Config: c}
	failed := make(chan error, 3)
	go func() { failed <- sink.Serve(listener) }()
	go func() { failed <- http.ListenAndServe(c.Addr, newHandler(g, counter)) }()
	go func() {
		var senders sync.WaitGroup
		for i := range c.Senders {
			senders.Go(func() {
				if err := g.runSender(i); err != nil {
					failed <- err
				}
			})
		}
		senders.Wait()
	}()
	return <-failed
}

func newHandler(g *loadGenerator, counter *itemCounter) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /report", func(w http.ResponseWriter, _ *http.Request) {
		var r logfarm.Report
		r.Arrived, r.Doubled, r.Bytes = counter.report()
		r.Written = g.sent.Load()
		json.NewEncoder(w).Encode(r)
	})
	mux.HandleFunc("POST /pause", func(http.ResponseWriter, *http.Request) { g.pause() })
	mux.HandleFunc("POST /api/v1/write", counter.serveRemoteWrite)
	return mux
}

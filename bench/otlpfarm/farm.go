// Package otlpfarm sends spans and data points to the collectors that are measured, and
// takes what they pass on:
//
//	senders ─► OTLP ─► collector ─► OTLP ─► ledger
//
// Every item has a number of its own, by which the ledger knows it. The farm reports what
// it has counted as package logfarm does, and runs in a process of its own for the same
// reason.
//
//	GET  /report  what was sent and what arrived: a logfarm.Report as JSON
//	POST /pause   ends the flow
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

// A Config says what to send, and where to listen.
type Config struct {
	Addr    string // for reports
	To      string // host:port of the collector for gRPC, or its URL for data points over HTTP
	Sink    string // where it sends to
	Kind    string // of the items: spans or points
	Senders int
	Rate    int // items a second, of all senders
}

// Flags binds c to fs.
func (c *Config) Flags(fs *flag.FlagSet) {
	fs.StringVar(&c.Addr, "addr", c.Addr, "report at this `address`")
	fs.StringVar(&c.To, "to", c.To, "send to this `address`")
	fs.StringVar(&c.Sink, "sink", c.Sink, "take what is passed on at this `address`")
	fs.StringVar(&c.Kind, "kind", c.Kind, "`kind` of the items: spans or points")
	fs.IntVar(&c.Senders, "senders", c.Senders, "`number` of senders")
	fs.IntVar(&c.Rate, "rate", c.Rate, "`items` a second, of all senders")
}

// Args returns c as Flags reads it.
func (c Config) Args() []string {
	return []string{
		"-addr=" + c.Addr, "-to=" + c.To, "-sink=" + c.Sink, "-kind=" + c.Kind,
		"-senders=" + strconv.Itoa(c.Senders), "-rate=" + strconv.Itoa(c.Rate),
	}
}

// Run sends and listens until one of both fails.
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

// newHandler returns what the farm answers.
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

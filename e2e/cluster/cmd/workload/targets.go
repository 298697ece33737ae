package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A producer serves targets and writes lines:
//
//	GET  /t/N/metrics     the exposition of target N
//	GET  /sd              the listed targets, for HTTP service discovery; at first, none
//	POST /list?targets=N  lists the first N targets
//	GET  /report          counts.Produced
type producer struct {
	pod    string
	fleet  *testbed.Fleet
	listed atomic.Int64
	lines  atomic.Int64
}

func serveTargets(args []string) error {
	var cfg testbed.FleetConfig
	flags := flag.NewFlagSet("targets", flag.ExitOnError)
	flags.IntVar(&cfg.Targets, "targets", 1, "`number` of targets")
	flags.IntVar(&cfg.Series, "series", 20, "`number` of series of each target")
	lineInterval := flags.Duration("line-interval", 0, "`time` between two lines; 0: no lines")
	flags.Parse(args)

	pod, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("read the name of the pod: %w", err)
	}

	p := &producer{pod: pod, fleet: testbed.NewFleet(cfg)}
	if *lineInterval > 0 {
		go p.writeLines(*lineInterval)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /t/", p.serveScrape)
	mux.HandleFunc("GET /sd", p.serveDiscovery)
	mux.HandleFunc("POST /list", p.setListed)
	mux.HandleFunc("GET /report", p.serveReport)
	return serve(mux)
}

// writeLines writes numbered lines until the process ends.
func (p *producer) writeLines(interval time.Duration) {
	for range time.Tick(interval) {
		writeLine(p.pod, int(p.lines.Load())+1)
		p.lines.Add(1)
	}
}

// serveScrape records the scraper's address, because the chart's scrapes do not name their node.
func (p *producer) serveScrape(w http.ResponseWriter, r *http.Request) {
	r.Header.Set(testbed.NodeHeader, clientAddress(r))
	p.fleet.ServeHTTP(w, r)
}

func (p *producer) serveDiscovery(w http.ResponseWriter, r *http.Request) {
	groups := p.fleet.Groups(r.Host)[:p.listed.Load()]
	for _, g := range groups {
		g.Labels["pod"] = p.pod
	}

	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(groups)
}

func (p *producer) setListed(w http.ResponseWriter, r *http.Request) {
	all := len(p.fleet.Groups(r.Host))
	n, err := strconv.Atoi(r.FormValue("targets"))
	if err != nil || n < 0 || n > all {
		http.Error(w, fmt.Sprintf("targets must be a number from 0 to %d", all), http.StatusBadRequest)
		return
	}

	p.listed.Store(int64(n))
}

func (p *producer) serveReport(w http.ResponseWriter, r *http.Request) {
	report := counts.Produced{Scrapes: map[string][]testbed.Scrape{}, Lines: int(p.lines.Load())}
	for n, g := range p.fleet.Groups(r.Host) {
		report.Scrapes[counts.TargetName(p.pod, g.Labels["instance"])] = p.fleet.Scrapes(n)
	}

	json.NewEncoder(w).Encode(report)
}

// Package logfarm writes log files for the collectors under test, and receives their output:
//
//	files ─► collector ─► POST to any path not listed below ─► lineCounter
//
// Every line has a unique ID, by which the receiver recognises it in both supported formats: Loki's
// protocol with snappy, and vlagent's with zstd.
//
//	GET  /report        returns a Report as JSON
//	POST /write?lines=N appends N lines to each file at once
//	POST /pause         stops the steady writes
//
// It runs in a separate process, so that its CPU time is not attributed to the collector.
package logfarm

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A Config describes the files to write and the listen address.
type Config struct {
	Addr  string
	Dir   string // the files are app-00000.log and so on
	Kind  string // line format: access, json or cri
	Files int
	Rate  int // lines per second over all files; 0: only /write adds lines
	HTTPS testbed.HTTPS
}

// Flags binds c to fs.
func (c *Config) Flags(fs *flag.FlagSet) {
	fs.StringVar(&c.Addr, "addr", c.Addr, "listen at this `address`")
	fs.StringVar(&c.Dir, "dir", c.Dir, "write the files into this `directory`")
	fs.StringVar(&c.Kind, "kind", c.Kind, "`kind` of the lines: access, json or cri")
	fs.IntVar(&c.Files, "files", c.Files, "`number` of files")
	fs.IntVar(&c.Rate, "rate", c.Rate, "`lines` a second, spread over the files")
	c.HTTPS.BindFlags(fs)
}

// Args returns c as command-line arguments for Flags.
func (c Config) Args() []string {
	return append(c.HTTPS.Args(),
		"-addr="+c.Addr, "-dir="+c.Dir, "-kind="+c.Kind,
		"-files="+strconv.Itoa(c.Files), "-rate="+strconv.Itoa(c.Rate),
	)
}

// Run writes files and serves HTTP until either fails.
func Run(c Config) error {
	w, err := newWriter(c)
	if err != nil {
		return err
	}
	handler := newHandler(w, newLineCounter(c.Files))
	if c.HTTPS.Addr != "" {
		secure, err := c.HTTPS.Serve(0, handler)
		if err != nil {
			return err
		}
		defer secure.Close()
	}
	failed := make(chan error, 2)
	if c.Rate > 0 {
		go func() { failed <- w.writeAtRate(c.Rate) }()
	}
	go func() { failed <- http.ListenAndServe(c.Addr, handler) }()
	return <-failed
}

func newHandler(w *writer, l *lineCounter) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /report", func(rw http.ResponseWriter, _ *http.Request) {
		r := l.report()
		r.Written, r.Probes = w.countLines()
		json.NewEncoder(rw).Encode(r)
	})
	mux.HandleFunc("POST /write", func(rw http.ResponseWriter, r *http.Request) {
		n, err := strconv.Atoi(r.FormValue("lines"))
		if err == nil {
			err = w.writeAll(n)
		}
		if err != nil {
			http.Error(rw, err.Error(), http.StatusBadRequest)
		}
	})
	mux.HandleFunc("POST /pause", func(http.ResponseWriter, *http.Request) { w.pause() })

	var fault atomic.Pointer[testbed.Fault] // only Latency and Status apply
	fault.Store(&testbed.Fault{})
	mux.HandleFunc("POST /fault", func(rw http.ResponseWriter, r *http.Request) {
		var f testbed.Fault
		if err := json.NewDecoder(r.Body).Decode(&f); err != nil {
			http.Error(rw, err.Error(), http.StatusBadRequest)
			return
		}
		fault.Store(&f)
	})

	mux.HandleFunc("POST /", func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		f := fault.Load()
		time.Sleep(f.Latency)
		if f.Status != 0 {
			rw.WriteHeader(f.Status)
			return
		}

		if err == nil {
			err = l.countRequest(body, r.Header.Get("Content-Encoding"))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "logfarm:", err)
			http.Error(rw, err.Error(), http.StatusBadRequest)
			return
		}
		rw.WriteHeader(http.StatusNoContent)
	})
	return mux
}

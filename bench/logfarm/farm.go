// Package logfarm writes log files for the collectors that are measured, and takes what
// they send:
//
//	files ─► collector ─► POST to any path but those below ─► ledger
//
// Every line has a number of its own, by which the ledger knows it in whatever format it
// arrives: Loki's protocol with snappy, and what vlagent sends with zstd.
//
//	GET  /report        what was written and what arrived: a Report as JSON
//	POST /write?lines=N appends N lines to each file at once
//	POST /pause         ends the steady flow
//
// It runs in a process of its own, so that its CPU time is not the collector's.
package logfarm

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"

	"github.com/divvy-collector/divvy/internal/testbed"
)

// A Config says what to write, and where to listen.
type Config struct {
	Addr  string
	Dir   string // the files are app-00000.log and so on
	Kind  string // of the lines: access, json or cri
	Files int
	Rate  int // lines a second, spread over the files; 0: none but those of /write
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

// Args returns c as Flags reads it.
func (c Config) Args() []string {
	return append(c.HTTPS.Args(),
		"-addr="+c.Addr, "-dir="+c.Dir, "-kind="+c.Kind,
		"-files="+strconv.Itoa(c.Files), "-rate="+strconv.Itoa(c.Rate),
	)
}

// Run writes and listens until one of both fails.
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

// newHandler returns what the farm answers.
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
	mux.HandleFunc("POST /", func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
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

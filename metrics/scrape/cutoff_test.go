package scrape

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

func TestCutOffNodeWritesNothingForASilentTarget(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "m 1\n")
		r.nextBatch(t)

		now := time.Now()
		r.view.Set(r.view.Load().WithCutOff(owner.CutOff{From: now, Until: now.Add(time.Minute)}))
		if up := r.nextBatch(t); up.reportValue("up") != "1" {
			t.Errorf("a healthy target has the batch %v", up)
		}

		r.serve("a:80", func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() })
		synctest.Sleep(50 * time.Second)
		if batches := r.sink.drainBatches(); len(batches) > 0 {
			t.Errorf("the cut-off node has written %v", batches)
		}

		synctest.Sleep(20 * time.Second)
		if batches := r.sink.drainBatches(); len(batches) == 0 || batches[0].reportValue("up") != "0" {
			t.Errorf("after the cut-off, the node has written %v", batches)
		}
	})
}

func TestOnlyFailuresWithoutAResponseAreUnanswered(t *testing.T) {
	f := func(err error, want bool) {
		t.Helper()
		if got := isUnanswered(wrapFetchError(&identity{}, err)); got != want {
			t.Errorf("isUnanswered(%v) = %t", err, got)
		}
	}
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }

	f(context.DeadlineExceeded, true)
	f(dial(os.ErrDeadlineExceeded), true)
	f(dial(os.NewSyscallError("connect", syscall.ENETUNREACH)), true)
	f(syscall.EHOSTUNREACH, true)
	f(dial(&net.DNSError{IsTimeout: true}), true)
	f(dial(&net.DNSError{IsNotFound: true}), false)
	f(dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)), false)
	f(&os.PathError{Op: "open", Path: "token", Err: syscall.ENOENT}, false)
	f(&net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}, false)
	f(fetch.StatusError("500 Internal Server Error"), false)
	f(io.EOF, false)
	f(nil, false)
}

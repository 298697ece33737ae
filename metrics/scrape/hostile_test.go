package scrape

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// gzipZeros returns size zero bytes, compressed.
func gzipZeros(size int64) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	_, _ = io.CopyN(z, zeroReader{}, size)
	_ = z.Close()
	return b.Bytes()
}

type zeroReader struct{}

func (zeroReader) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// A target with a malformed response is down with a reason, and does not affect another target.
func TestHostileTargetIsDownWithAReason(t *testing.T) {
	f := func(name, reason string, h http.HandlerFunc) {
		t.Run(name, func(t *testing.T) {
			cfg := defaultConfig()
			cfg.Limits = scrapecache.Limits{BodyBytes: 1 << 20, Samples: 1000}
			runPool(t, cfg, func(r *runningPool) {
				r.serveText("good:80", "x 1\n")
				r.serve("a:80", h)
				r.pool.SetTargets(makeTargets("a:80", "good:80"))
				synctest.Sleep(30 * time.Second)
				for _, s := range r.pool.Targets() {
					switch {
					case s.URL == "http://good:80/metrics" && s.Health != "up":
						t.Errorf("the other target is %s: %s", s.Health, s.Err)
					case s.URL == "http://a:80/metrics" && (s.Health != "down" || !strings.Contains(s.Err, reason)):
						t.Errorf("target is %s: %q; want a reason with %q", s.Health, s.Err, reason)
					}
				}
				ups := map[string]int{}
				for _, b := range r.sink.drainBatches() {
					ups[b.reportValue("up")]++
				}
				if ups["1"] != 3 || ups["0"] < 2 {
					t.Errorf("up: %v; want 3 times 1 and at least 2 times 0", ups)
				}
			})
		})
	}
	plainText := func(w http.ResponseWriter) { w.Header().Set("Content-Type", "text/plain") }
	f("endless body", "body_size_limit exceeded (limit: 1048576 bytes)", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		for {
			if _, err := w.Write(bytes.Repeat([]byte("x 1\n"), 10_000)); err != nil {
				return
			}
		}
	})
	f("slow drip", "deadline exceeded (scrape_timeout: ", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		for {
			if _, err := w.Write([]byte("x")); err != nil {
				return
			}
			w.(http.Flusher).Flush()
			time.Sleep(time.Second)
		}
	})
	f("silence", "deadline exceeded (scrape_timeout: ", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	bomb := gzipZeros(8 << 20)
	f("gzip bomb", "body_size_limit exceeded", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(bomb)
	})
	f("broken gzip", "inflate body", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write([]byte("no gzip at all"))
	})
	f("cut gzip", "unexpected EOF", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(bomb[:len(bomb)/2][:100])
	})
	f("unrequested zstd", "zstd, which was not requested", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		w.Header().Set("Content-Encoding", "zstd")
		_, _ = w.Write([]byte("\x28\xb5\x2f\xfd"))
	})
	f("invalid UTF-8", "not valid UTF-8", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		_, _ = w.Write([]byte("x{a=\"\xff\xfe\"} 1\n"))
	})
	f("too many samples", "sample_limit exceeded (limit: 1000)", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		for i := range 5000 {
			fmt.Fprintf(w, "x{i=\"%d\"} 1\n", i)
		}
	})
	f("NUL bytes", "read exposition", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		_, _ = w.Write([]byte("x\x00y 1\n"))
	})
	f("cut connection", "EOF", func(w http.ResponseWriter, _ *http.Request) {
		plainText(w)
		w.Header().Set("Content-Length", "1000")
		_, _ = w.Write([]byte("x 1\n"))
		panic(http.ErrAbortHandler)
	})
}

func TestStalledLargeBodiesDelayNoOther(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		body := append(bytes.Repeat([]byte("# a comment of forty-odd bytes, many times\n"), 110_000), "x 1\n"...)
		var addrs []string
		for i := range 4 {
			addrs = append(addrs, fmt.Sprintf("large%d:80", i))
			r.serve(addrs[i], func(w http.ResponseWriter, req *http.Request) {
				w.Header().Set("Content-Type", "text/plain")
				_, _ = w.Write(body)
				if i > 0 {
					<-req.Context().Done()
				}
			})
		}
		r.pool.SetTargets(makeTargets(addrs...))
		synctest.Sleep(20 * time.Second)
		for _, s := range r.pool.Targets() {
			if (s.Health == "up") != strings.Contains(s.URL, "large0") {
				t.Errorf("%s is %s: %s", s.URL, s.Health, s.Err)
			}
		}
	})
}

func TestNaNsAreNoMarkers(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x NaN\ny nan\nz -NaN\n")
		got := r.nextInterval()
		if len(got) == 1 && strings.HasPrefix(got[0], "{\"x\"} NaN\n{\"y\"} NaN") {
			t.Error("-NaN is a number")
		}
		r.serveText("a:80", "x NaN\ny nan\n")
		expectBatches(t, r.nextInterval(), "{\"x\"} NaN\n{\"y\"} NaN")
	})
}

func TestFailuresAreLogged(t *testing.T) {
	cfg := defaultConfig()
	cfg.FailureLog = filepath.Join(t.TempDir(), "failures.json")
	runPool(t, cfg, func(r *runningPool) {
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
		r.nextInterval()
		r.nextInterval()
	})
	log, err := os.ReadFile(cfg.FailureLog)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(log), `"target":"http://a:80/metrics"`); n != 2 || !strings.Contains(string(log), "502") {
		t.Errorf("log has %d failures:\n%s", n, log)
	}
}

package scrape

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const mib = 1 << 20

// formatPage returns a page with n series, whose paths begin with prefix.
func formatPage(prefix string, n int) []byte {
	var page []byte
	for i := range n {
		page = fmt.Appendf(page, "requests_total{path=\"/%s/%06d\"} 1\n", prefix, i)
	}
	return page
}

// A changingTarget serves the page that was set last, and counts the requests.
type changingTarget struct {
	page     atomic.Pointer[[]byte]
	requests atomic.Int64
	encoding string // "gzip", "chunked" or empty
}

func (c *changingTarget) set(page []byte) {
	if c.encoding == "gzip" {
		var compressed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
		z.Write(page)
		z.Close()
		page = compressed.Bytes()
	}
	c.page.Store(&page)
}

func (c *changingTarget) serve(w http.ResponseWriter, _ *http.Request) {
	c.requests.Add(1)
	page := *c.page.Load()
	w.Header().Set("Content-Type", "text/plain")
	switch c.encoding {
	case "gzip":
		w.Header().Set("Content-Encoding", "gzip")
	case "":
		w.Header().Set("Content-Length", strconv.Itoa(len(page)))
	}
	_, _ = w.Write(page)
}

// waitForError lets some slots pass, and returns the last error of the target on a host.
func (r *runningPool) waitForError(host string, slots int) string {
	synctest.Sleep(time.Duration(slots) * defaultConfig().Interval)
	for _, s := range r.pool.Targets() {
		if strings.Contains(s.URL, "//"+host) {
			return s.Err
		}
	}
	return "no such target"
}

func TestTargetThatOutgrowsTheMemoryFailsAloneAndRecovers(t *testing.T) {
	f := func(name, encoding string, page []byte, leastMiB int) {
		t.Run(name, func(t *testing.T) {
			cfg := defaultConfig()
			account, heap := memorytest.NewAccount(20 * mib)
			heap.SetLive(8 * mib)
			cfg.Memory = account
			runPool(t, cfg, func(r *runningPool) {
				grows := &changingTarget{encoding: encoding}
				grows.set(formatPage("a", 10))
				r.serve("a:80", grows.serve)
				r.serveText("other:80", "x 1\n")
				r.pool.SetTargets(makeTargets("a:80", "other:80"))
				r.waitForError("a", 1)
				grows.set(page)
				needs := regexp.MustCompile(`^not enough memory: it needs about (\d+) ([KM])iB, and this node has \d+ .iB free$`)
				err := r.waitForError("a", 1)
				if m := needs.FindStringSubmatch(err); m == nil {
					t.Errorf("the error is %q", err)
				} else if n, _ := strconv.Atoi(m[1]); n*map[string]int{"K": 1 << 10, "M": mib}[m[2]] < leastMiB*mib {
					t.Errorf("%s; want at least %d MiB", err, leastMiB)
				}
				before := grows.requests.Load()
				if err := r.waitForError("other", 15); err != "" {
					t.Errorf("the other target fails: %s", err)
				}
				if n, failed := grows.requests.Load()-before, account.LoadRejections().Scrapes; n != 4 || failed != 16 {
					t.Errorf("%d requests in 15 slots, and %d failed scrapes; want 4 and 16", n, failed)
				}
				grows.set(formatPage("a", 10))
				if err := r.waitForError("a", maxBackoffSlots); err != "" {
					t.Errorf("after the target has shrunk: %s", err)
				}
			})
		})
	}
	longBody := bytes.Repeat([]byte("# "+strings.Repeat("x", 1021)+"\n"), 12<<10)
	f("series", "", formatPage("a", 50_000), 12)
	f("empty lines", "", bytes.Repeat([]byte{'\n'}, 200_000), 18)
	if !testenv.IsShort(t) {
		f("announced body", "", longBody, 12)
		f("chunked body", "chunked", longBody, 8) // its end is not known
		f("compressed body", "gzip", longBody, 12)
	}
}

func TestTargetThatHasNotGrownNeedsNoFreeMemory(t *testing.T) {
	for _, encoding := range []string{"", "gzip"} {
		cfg := defaultConfig()
		account, heap := memorytest.NewAccount(100 * mib)
		cfg.Memory = account
		runPool(t, cfg, func(r *runningPool) {
			target, padding := &changingTarget{encoding: encoding}, "# "+strings.Repeat("x", 2*mib)+"\n"
			r.serve("a:80", target.serve)
			scrape := func(prefix string, series int) string {
				target.set(append(formatPage(prefix, series), padding...))
				return r.waitForError("a", 1)
			}
			scrape("a", 1000)
			heap.SetLive(100 * mib)
			if account.Check(mib) == nil {
				t.Fatal("memory is free")
			}
			same := scrape("a", 1000)
			replaced := scrape("b", 1000)
			fewer := scrape("c", 999)
			if same+replaced+fewer != "" {
				t.Errorf("%q: the same series give %q, others %q, and fewer %q", encoding, same, replaced, fewer)
			}
			if err := scrape("c", 1010); !strings.HasPrefix(err, "not enough memory") {
				t.Errorf("%q: more series give %q", encoding, err)
			}
		})
	}
}

// The parser for classic histograms builds the labels before divvy sees their size.
func TestGiantLabelFailsOnlyItsScrape(t *testing.T) {
	const want = "line 1: line is longer than 8 MiB"
	for _, convert := range []bool{false, true} {
		cfg := defaultConfig()
		cfg.ConvertToNHCB = convert
		runPool(t, cfg, func(r *runningPool) {
			r.serveText("a:80", `m{error="`+strings.Repeat("x", 17*mib)+"\"} 1\n")
			if err := r.waitForError("a", 1); !strings.Contains(err, want) {
				t.Errorf("the error is %.300q; want %q", err, want)
			}
			r.serveText("a:80", "m 1\n")
			if err := r.waitForError("a", 1); err != "" {
				t.Errorf("the next scrape fails: %.300s", err)
			}
		})
	}
}

func TestRejectedTargetHasACostAndIsRetriedAsSoonAsItFits(t *testing.T) {
	cfg := defaultConfig()
	account, heap := memorytest.NewAccount(100 * mib)
	heap.SetLive(64 * mib)
	cfg.Memory = account
	runPool(t, cfg, func(r *runningPool) {
		r.serveText("a:80", string(formatPage("a", 10_000)))
		r.pool.SetTargets(makeTargets("a:80"))
		r.waitForError("a", 18)
		if costs := r.pool.Costs(); len(costs) != 1 || costs[0].RejectedBytes < 2*mib {
			t.Errorf("the costs are %+v", costs)
		}

		heap.SetLive(10 * mib)
		if err := r.waitForError("a", 1); err != "" {
			t.Errorf("with free memory: %s", err)
		}
	})
}

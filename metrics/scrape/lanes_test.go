package scrape

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/telemetry"
)

// A slowRuleSink takes 10 ms to resolve a series with the label slow.
type slowRuleSink struct{ *recorder }

func (s slowRuleSink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	if lset.Has("slow") {
		time.Sleep(10 * time.Millisecond)
	}
	return s.recorder.Resolve(lset, md)
}

func makeSlowPage(took time.Duration) string {
	var page strings.Builder
	for i := range took / (10 * time.Millisecond) {
		fmt.Fprintf(&page, "x{slow=\"%d\"} 1\n", int(i))
	}
	return page.String()
}

func TestSlowPagesEndAtTheirTimeoutAndDelayNoOther(t *testing.T) {
	cfg := defaultConfig()
	cfg.Interval = time.Minute
	cfg.Timeout = 30 * time.Second
	runPool(t, cfg, func(r *runningPool) {
		r.pool.SetSink(slowRuleSink{r.sink})
		addrs := []string{"small:80", "large:80"}
		r.serveText("small:80", "x 1\n")
		r.serveText("large:80", makeSlowPage(500*time.Millisecond))
		for i := range 2 * runtime.GOMAXPROCS(0) {
			addrs = append(addrs, fmt.Sprintf("slow%d:80", i))
			r.serveText(addrs[len(addrs)-1], makeSlowPage(40*time.Second))
		}
		r.pool.SetTargets(makeTargets(addrs...))

		var slowScrapes, skipped int
		synctest.Sleep(time.Minute)
		for range 10 {
			synctest.Sleep(time.Minute)
			for _, s := range r.pool.Targets() {
				switch isSlow := strings.Contains(s.URL, "slow"); {
				case !isSlow && (s.Health != "up" || s.Duration > 3*time.Second):
					t.Fatalf("%s is %s after %s: %s", s.URL, s.Health, s.Duration, s.Err)
				case isSlow && s.Health == "up":
					t.Fatalf("%s is up", s.URL)
				case strings.Contains(s.Err, "while the page was parsed (scrape_timeout: 30s)"):
					slowScrapes++
					if s.Duration < time.Second {
						skipped++
					}
				}
			}
		}
		if skipped == 0 || skipped == slowScrapes {
			t.Errorf("%d of %d slots of slow targets are skipped", skipped, slowScrapes)
		}
	})
}

func TestSlowPageLeavesTheFetchLoop(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		r.nextInterval()
		p := r.pool

		p.mu.Lock()
		var j *job
		for _, target := range p.active.byKey {
			j = newJob(target, schedule.Due{Slot: time.Now()})
			j.set, j.sink = p.set, slowRuleSink{r.sink}
			target.beginScrape(j.slot)
			p.scraper.tasks.beginRequestLocked(j)
		}
		p.mu.Unlock()

		start := time.Now()
		page := fetch.Page{Body: []byte(makeSlowPage(2 * time.Second)), ContentType: "text/plain"}
		p.scraper.handleResponse(j, page, nil)
		if took := time.Since(start); took > 200*time.Millisecond {
			t.Errorf("the page has held the loop for %s", took)
		}

		<-j.taskDone
		if got := strings.Join(r.sink.drainLines(), "\n"); strings.Count(got, "slow=") != 200 {
			t.Errorf("the page is not appended once:\n%s", got)
		}
	})
}
